package import Records
package import Vocabulary

/// Gathers records into batches, sends each partition's batches in order, and sends again what may have been lost:
/// with idempotence (the default) nothing is lost, doubled or reordered as long as the delivery timeout lasts.
///
/// It knows no connection: what it wants sent are effects, answers come back as events. Source: KIP-98, KIP-91.
/// Not to be copied, since copies would share their lanes.
package struct Producer {
    package struct Settings: Sendable {
        /// -1 (all), 1 or 0.
        package var acks: Int16 = -1
        package var isIdempotent = true
        package var codec = Codec.none
        package var level: Int32?
        package var batchBytes = 16 * 1024
        package var lingerMs: Int64 = 5
        package var requestTimeoutMs: Int32 = 30_000
        package var deliveryTimeoutMs: Int64 = 120_000
        package var retryBackoffMs: Int64 = 100
        package var inFlightMax = 5
        /// Without idempotence, lets a partition have `inFlightMax` batches in flight, which a retry can reorder.
        package var allowsReordering: Bool = false
        /// Sends one batch at a time to a partition until one is acknowledged. A broker may accept any sequence
        /// number from a producer that it does not know, so a later batch could overtake a rejected first one.
        package var awaitsFirstAcknowledgement = false
        package var bufferBytesMax = 32 << 20
        package var requestBytesMax = 1 << 20
        package var seed: UInt64 = 1
        /// If false, a batch is never split, and is sent again only without its invalid records.
        package var retries: Bool = true
        /// The owner adds the `activePartitions` to the transaction, and replaces a producer that has failed.
        package var transaction: (id: String, producerID: Int64, epoch: Int16)?

        package init() {}
    }
    package enum Event: Sendable {
        case woke
        /// Send what there is without lingering.
        case flushed
        case producerID(Int64, epoch: Int16)
        case producerIDRefused(ClientError)
        case answered(token: Int, [Answer])
        /// With acks=0, the request has gone to an open connection.
        case sent(token: Int)
        case requestFailed(token: Int, ClientError)
    }
    package enum Effect: Sendable {
        case initProducerID
        case produce(ProduceCall, to: BrokerID, token: Int)
        case refreshMetadata
        case report(Report)
        case wake(at: Instant)
    }
    /// A broker's word on one partition of one request.
    package struct Answer: Equatable, Sendable {
        package let place: TopicPartition
        package let error: ErrorCode
        package let message: String?
        package let baseOffset: Offset
        /// Why the batch was refused, by the index of each record at fault (KIP-467).
        let invalidRecords: [Int: String]

        package init(place: TopicPartition, error: ErrorCode, message: String? = nil, baseOffset: Offset, invalidRecords: [Int: String] = [:]) {
            self.invalidRecords = invalidRecords
            self.place = place
            self.error = error
            self.message = message
            self.baseOffset = baseOffset
        }
    }
    /// The end of a batch: all of its records were delivered, or none is vouched for.
    package struct Report: Equatable, Sendable {
        package let place: TopicPartition
        package let ids: [Int]
        /// Of the first record; -1 when the broker did not tell.
        package let baseOffset: Offset
        package let error: ClientError?
    }
    package enum Admission: Equatable, Sendable {
        case accepted
        /// The buffer is full: offer it again later.
        case full
        /// No such topic or partition in the view: ask for metadata, offer it again.
        case unknownPlace
    }
    /// The producer id's life: none → asking → given → (a gap in a sequence) draining → none.
    enum Identity: Equatable, Sendable {
        case none
        case asking
        case given(id: Int64, epoch: Int16)
        /// Nothing more is sent until what is in flight has come back; then a new id is asked for.
        case draining
    }
    struct Request: Sendable { let broker: BrokerID; let batches: [(lane: Int, serial: Int)] }

    package let settings: Settings
    package internal(set) var bufferedBytes = 0
    /// A batch was opened or closed since the last step.
    package private(set) var needsStep: Bool = false
    /// If set, other partitions wait, because the transaction does not have them yet.
    package var writable: Set<TopicPartition>?
    var lanes: [ProducerLane] = []
    /// The lanes that have records. A step visits only these.
    var activeLanes: [Int] = []
    var laneOf: [TopicPartition: Int] = [:]
    var requests: [Int: Request] = [:]
    var inFlightOf: [BrokerID: Int] = [:]
    var identity = Identity.none
    var identityNotBefore: Instant?
    var isFlushing = false
    var lastToken = 0
    var firstLane = 0  // Whose turn it is to be first in a request.
    private var partitioner: Partitioner
    /// Records without a key stay in one lane for a while, which spares hashing the name.
    private var lastLane: Int = 0
    /// The builder of the last sealed batch, whose memory is still in the CPU's cache.
    private var spare: BatchBuilder?
    private var spareBytes: Int = 0
    private let scratch: CodecScratch = CodecScratch()

    package init(_ settings: Settings) {
        invariant(settings.acks != 0 || !settings.isIdempotent, "idempotence needs acks=all")
        self.settings = settings
        if let (_, id, epoch) = settings.transaction { identity = .given(id: id, epoch: epoch) }
        partitioner = Partitioner(seed: settings.seed, batchBytes: settings.batchBytes)
    }

    /// Nothing is waiting and nothing in flight.
    package var isEmpty: Bool { activeLanes.isEmpty }

    /// The cost of a step grows with it.
    package var activePartitionCount: Int { activeLanes.count }

    package var activePartitions: [TopicPartition] { activeLanes.map { lanes[$0].place } }

    /// Takes a record in; `id` comes back in the report.
    package mutating func append(
        _ record: RecordToSend, to name: String, id: Int, view: ClusterView, at now: Instant
    ) -> Admission {
        guard let topic = view.topics[name] else { return .unknownPlace }
        return append(record, to: name, topic, id: id, at: now)
    }

    /// The same for an owner that has looked the topic up.
    package mutating func append(
        _ record: RecordToSend, to name: String, _ topic: ClusterView.Topic, id: Int, at now: Instant
    ) -> Admission {
        if topic.partitions.isEmpty { return .unknownPlace }
        let bytes = (record.key?.count ?? 0) + (record.value?.count ?? 0) + 70
        guard bufferedBytes == 0 || bufferedBytes + bytes <= settings.bufferBytesMax else { return .full }
        let number =
            record.partition ?? record.key.map { partition(ofKey: $0, count: topic.partitions.count) } ?? stickyPartition(of: name, topic, bytes: bytes)
        guard topic.partitions.indices.contains(Int(number)) else { return .unknownPlace }
        let index = lane(of: name, number)
        let lane = lanes[index]
        if lane.isEmpty { activeLanes.append(index) }
        // One that does not fit closes the batch before it; one too large for any batch goes alone.
        if lane.openBytes + bytes > settings.batchBytes { seal(index) }
        if lane.openBytes == 0 { needsStep = true }
        let added = lane.append(record, id: id, make: { makeBuilder(capacity: lane.lastBatchBytes + 1024) }, at: now)
        bufferedBytes += added
        if lane.openBytes >= settings.batchBytes { seal(index) }
        return .accepted
    }

    /// Takes in a finished batch without keys, whose records all report the same id. A load generator can repeat one.
    package mutating func append(
        batch bytes: [UInt8], recordCount: Int, to name: String, _ topic: ClusterView.Topic, id: Int, at now: Instant
    ) -> Admission {
        guard bufferedBytes == 0 || bufferedBytes + bytes.count <= settings.bufferBytesMax else { return .full }
        let index = lane(of: name, stickyPartition(of: name, topic, bytes: max(bytes.count, settings.batchBytes)))
        if lanes[index].isEmpty { activeLanes.append(index) }
        lanes[index].add(bytes, ids: Array(repeating: id, count: recordCount), createdAt: now)
        bufferedBytes += bytes.count
        needsStep = true
        return .accepted
    }

    /// Chooses the partition of the next record without a key, for an owner that must know it before `append`.
    package mutating func stickyPartition(of name: String, _ topic: ClusterView.Topic, bytes: Int) -> Int32 {
        defer { partitioner.count(bytes) }
        if let number = partitioner.current(of: name, topic) {
            let index = lane(of: name, number)
            if lanes[index].openBytes + bytes > settings.batchBytes { seal(index) }
            if lanes[index].openBytes > 0 || !partitioner.isDueAfterBatch { return number }
        }
        var queued = [Int](repeating: 0, count: topic.partitions.count)
        for index in activeLanes {
            let lane = lanes[index]
            guard lane.place.topic == name, lane.place.partition < queued.count else { continue }
            queued[Int(lane.place.partition)] = lane.sealed.count + lane.inFlight.count
        }
        return partitioner.switchPartition(in: topic, queued: queued)
    }

    private mutating func makeBuilder(capacity: Int) -> BatchBuilder {
        if let builder = spare.take(), spareBytes <= 2 * capacity { return builder }
        var builder = BatchBuilder(codec: settings.codec, level: settings.level, capacity: min(capacity, settings.batchBytes))
        builder.isTransactional = settings.transaction != nil
        return builder
    }

    private mutating func lane(of name: String, _ number: Int32) -> Int {
        if lastLane < lanes.count, lanes[lastLane].place.partition == number, lanes[lastLane].place.topic == name { return lastLane }
        let place = TopicPartition(topic: name, partition: number)
        if let index = laneOf[place] {
            lastLane = index
            return index
        }
        lanes.append(ProducerLane(place: place))
        laneOf[place] = lanes.count - 1
        return lanes.count - 1
    }

    /// The buffer counts what a batch really takes once it is compressed.
    mutating func seal(_ index: Int) {
        let (lane, size) = (lanes[index], lanes[index].openBytes)
        if size == 0 { return }
        spare = lane.seal(scratch: scratch)
        spareBytes = size
        needsStep = true
        bufferedBytes += lane.sealed[lane.sealed.count - 1].bytes.count - size
    }

    package mutating func step(_ event: Event, view: ClusterView, at now: Instant) -> [Effect] {
        var effects: [Effect] = []
        switch event {
        case .woke: break
        case .flushed: isFlushing = true
        case .producerID(let id, let epoch): identity = .given(id: id, epoch: epoch)
        case .producerIDRefused(let error): identityRefused(error, &effects, at: now)
        case .answered(let token, let answers): answered(token, answers, &effects, at: now)
        case .sent(let token): sent(token, &effects)
        case .requestFailed(let token, let error): failed(token, error, &effects, at: now)
        }
        expire(&effects, view: view, at: now)
        send(&effects, view: view, at: now)
        activeLanes.removeAll { [lanes] in lanes[$0].isEmpty }
        if isEmpty { isFlushing = false }
        needsStep = false
        if let due = nextDue(at: now) { effects.append(.wake(at: due)) }
        return effects
    }
}
