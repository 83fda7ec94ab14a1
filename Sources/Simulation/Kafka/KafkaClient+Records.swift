import Messages
import Metadata
import Records
import Vocabulary

/// What a Kafka client writes to partitions, and reads from them.
extension KafkaClient {
    /// The rule that all records are held to.
    static let kept = "acknowledged records are never lost or duplicated"

    struct Target {
        let name: String
        let place: TopicIDPartition
        let leader: HostID
    }

    /// A partition that somebody leads, as far as is known. Else it asks.
    func anyPartition() -> Target? {
        let known = options.names.compactMap { name in workload.topics[name].map { (name, $0) } }
        guard let (name, topic) = known.randomElement(using: &world.workload), !topic.leaders.isEmpty else {
            return lookAround()
        }
        let index = Int.random(in: 0..<topic.leaders.count, using: &world.workload)
        guard let leader = topic.leaders[index].map(way) else { return lookAround() }
        guard isConnected(to: leader) else { return nil }
        return Target(name: name, place: .init(topic: topic.id, partition: Int32(index)), leader: leader)
    }

    /// Whom it asks for a partition.
    func way(to leader: HostID) -> HostID { options.isBalanced ? home : leader }

    func lookAround() -> Target? {
        if isConnected(to: home) { askMetadata(at: home) }
        return nil
    }

    // MARK: - Writing

    func produce() {
        if options.isIdempotent { return produceIdempotently() }
        if let target = anyPartition() { produce(to: target) }
    }

    func produce(to target: Target) {
        let (records, bytes) = newBatch(for: target.place)
        send(bytes, to: target) { answer in
            guard answer.errorCode == 0 else { return self.refused(answer.errorCode, target.place) }
            self.acknowledged(records, at: answer.baseOffset, target.place)
        }
    }

    /// Enters a batch into the partition's ledger. Its records have no key, and carry their ids in their values.
    func newBatch(
        for place: TopicIDPartition, countMax: Int = 5, in transaction: ModelTransaction? = nil, _ number: (inout BatchBuilder) -> Void = { _ in }
    ) -> (records: [KeyedRecord], bytes: [UInt8]) {
        let log = workload.ledger(of: place)
        let made = batch((0..<world.random(1...countMax)).map { log.entries.count + $0 }, number)
        log.add(made.records, in: transaction)
        return made
    }

    func acknowledged(_ records: [KeyedRecord], at offset: Int64, _ place: TopicIDPartition) {
        workload.count(\.produced, records.count)
        producedAt = world.now
        check(place) { log throws(Violation) in try log.acknowledge(records[0], at: offset) }
    }

    func check(_ place: TopicIDPartition, _ body: (RecordLedger) throws(Violation) -> Void) {
        world.check("Kafka client \(number), \(place)") { () throws(Violation) in try body(workload.ledger(of: place)) }
    }

    func send(
        _ records: [UInt8], to target: Target,
        _ answered: @escaping (ProduceResponse.PartitionProduceResponse) -> Void
    ) {
        let request = ProduceRequest(
            topic: target.name, id: target.place.topic, batches: [(target.place.partition, records)],
            timeoutMs: world.workload.pick(700, 5000))
        workload.onProduce?(target.leader)
        // By its name it may be another topic by now, which the answer does not tell.
        ask(request, version: 13, at: target.leader) { reply in
            if let answer = reply.responses.first?.partitionResponses.first { answered(answer) }
        }
    }

    /// Some large ones, so that batches cross pages and pieces.
    func batch(_ ids: [Int], _ number: (inout BatchBuilder) -> Void = { _ in }) -> (records: [KeyedRecord], bytes: [UInt8]) {
        var builder = BatchBuilder()
        number(&builder)
        // Two hours ago: no broker's clock may find it lies in the future.
        let now = 1_767_225_600_000 + world.now.nanoseconds / 1_000_000 - 7_200_000
        let padding = world.workload.once(in: 6) ? Int.random(in: 0...3000, using: &world.workload) : 0
        let records = ids.map { id in
            let value = ZnodeClient.bytes(of: Int64(id)) + [UInt8](repeating: 7, count: padding)
            builder.append(timestamp: now, key: nil, value: value)
            return KeyedRecord(id: id, key: -1, valueChecksum: value.withUnsafeBytes { crc32c($0) }, timestamp: now)
        }
        return (records, builder.finish())
    }

    /// It knows less than it thought.
    func refused(_ code: Int16, _ place: TopicIDPartition) {
        world.note(
            self.place, "refused",
            text: "\(ErrorCode(rawValue: code).map { "\($0)" } ?? "\(code)") for \(place)")
        if code == ErrorCode.unknownTopicId.rawValue || code == ErrorCode.notLeaderOrFollower.rawValue {
            workload.topics = [:]
        }
    }

    // MARK: - Reading

    func fetchSomething() {
        guard let target = anyPartition() else { return }
        let end = workload.ledger(of: target.place).end
        let start = world.workload.once(in: 3) ? end : Int64.random(in: 0...end, using: &world.workload)
        fetch(target.place, from: start, at: target.leader) { _ in }
    }

    /// - Parameter then: is given where to read on; nil when the broker gave nothing.
    func fetch(
        _ place: TopicIDPartition, from start: Int64, at leader: HostID,
        _ then: @escaping (Int64?) -> Void
    ) {
        let maxBytes: Int32 = audits.isEmpty ? [500, 1 << 20].randomElement(using: &world.workload)! : 1 << 20
        let request = FetchRequest(
            place, from: start, maxBytes: maxBytes, maxWaitMs: Int32.random(in: 0...300, using: &world.workload))
        let known = workload.ledger(of: place).end
        // This client sends no leader epoch (KIP-320), so a former leader answers from its own log.
        let mayBeStale = workload.mayReachFormerLeader?(place, leader) ?? false
        let isSole = options.replicas == 1 && !mayBeStale && workload.isMoving?(place) != true
        ask(request, version: 13, at: leader) { reply in
            guard let answer = reply.responses.first?.partitions.first else { return then(nil) }
            if answer.errorCode == ErrorCode.offsetOutOfRange.rawValue, start <= known, !mayBeStale {
                self.workload.hold(
                    Self.kept, client: self.number,
                    "\(place) has no offset \(start), and ends at \(known)")
            }
            guard answer.errorCode == 0 else {
                self.refused(answer.errorCode, place)
                return then(nil)
            }
            // A new leader knows how far the log is committed once its followers have told it.
            if isSole { self.check(place) { log throws(Violation) in try log.check(end: answer.highWatermark, known: known) } }
            then(self.took(answer, from: start, place, readsCommitted: false))
        }
    }

    /// - Returns: the next position, or nil if the records are corrupt.
    func took(_ data: FetchResponse.PartitionData, from start: Int64, _ place: TopicIDPartition, readsCommitted: Bool) -> Int64? {
        var fetched = FetchedRange(from: start)
        do { try fetched.add(data, mayHaveGaps: false, scratch: workload.scratch) } catch {
            // It asks again, as a real one does.
            if !options.mayRot { workload.hold(error.rule, client: number, "\(place): \(error.details)") }
            return nil
        }
        workload.count(\.fetched, fetched.records.count)
        check(place) { log throws(Violation) in try log.check(fetched, readsCommitted: readsCommitted) }
        return fetched.end
    }
}
