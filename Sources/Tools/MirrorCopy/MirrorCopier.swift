package import Admin
package import Client
import Messages
import Records
package import Vocabulary
import Wire

/// Schedules the requests of all partition copies, without I/O. Each broker has at most one request of each kind.
package struct MirrorCopier: Sendable {
    package enum Side: String, Sendable { case source = "the source", target = "the target" }

    package struct Channel: Hashable, Sendable {
        /// Nil for Produce.
        fileprivate let step: PartitionCopy.Step?
        package let broker: BrokerID

        package var side: Side { step == .sourceStart || step == .sourceRecords ? .source : .target }
        fileprivate var rank: (Int, BrokerID) { (step?.rawValue ?? -1, broker) }
    }

    /// Fetched records that are not written until they are released.
    package struct HeldRun: Sendable {
        package let chunk: FetchedChunk
        fileprivate let key: Key
        fileprivate let ticket: Int
    }

    private struct Slot: Sendable {
        var copy: PartitionCopy
        var holds: [(ticket: Int, generation: Int, start: Int64)] = []
        var isReading: Bool = false
        var isWriting: Bool = false
        var fetchedAt: Instant = Instant(nanoseconds: .min)
        /// Partitions that got records go last in the next request, so that the size limit starves none.
        var servedAt: Instant = Instant(nanoseconds: .min)

        var hasWritableRun: Bool {
            !copy.runs.isEmpty && copy.unstoredDamage.isEmpty
                && !holds.contains { $0.generation == copy.generation && $0.start == copy.runs[0].start }
        }
    }

    fileprivate struct Key: Hashable, Sendable {
        let targetID: TopicID
        let partition: Int32
    }

    /// If set, each fetched run appears in `takeHeldRuns`, and needs `release` or `refuse`.
    package var holdsRuns: Bool = false
    private var heldRuns: [HeldRun] = []
    private var lastTicket: Int = 0
    private var slots: [Key: Slot] = [:]
    private var inFlight: [Channel: [(key: Key, generation: Int)]] = [:]
    private let timeoutMs: Int64
    private let bytesPerSecond: Int?
    /// When the rate limit allows the next fetch.
    package private(set) var nextFetchAt: Instant = Instant(nanoseconds: .min)
    private var staleMetadata: Set<Side> = []
    private var warnings: [String] = []
    package private(set) var copiedBytes: Int64 = 0
    package private(set) var copiedRecords: Int64 = 0
    /// Counts the acknowledged runs, also those without records, and the searches.
    package private(set) var writeCount: Int = 0
    /// Of the warnings taken so far.
    package private(set) var warningCount: Int = 0
    /// Whether any copy may have `unstoredDamage`.
    package private(set) var hasUnstoredDamage: Bool = false

    private static let requestBytesMax: Int = 16 << 20
    private static let bufferedBytesMax: Int = 64 << 20

    package init(timeoutMs: Int64, bytesPerSecond: Int?) {
        (self.timeoutMs, self.bytesPerSecond) = (timeoutMs, bytesPerSecond)
    }

    package var copies: [PartitionCopy] { slots.values.map(\.copy) }

    /// Replaces the set of topics. Partitions that stay keep their progress.
    package mutating func assign(_ topics: [MirroredTopic]) {
        let old = slots
        slots = [:]
        for topic in topics {
            for partition in 0..<Int32(topic.partitionCount) {
                let key = Key(targetID: topic.targetID, partition: partition)
                if old[key] == nil { staleMetadata = [.source, .target] }
                slots[key] = old[key] ?? Slot(copy: PartitionCopy(topic, partition: partition))
                slots[key]!.copy.update(topic)
            }
        }
        // A partition may be assigned again before its response arrives.
        inFlight = inFlight.mapValues { $0.filter { slots[$0.key] != nil } }
    }

    package mutating func takeStaleMetadata() -> Set<Side> {
        defer { staleMetadata = [] }
        return staleMetadata
    }

    package mutating func takeWarnings() -> [String] {
        defer { warnings = [] }
        warningCount += warnings.count
        return warnings
    }

    /// - Parameter copies: as they were when their damage was read.
    package mutating func damageWasStored(of copies: [PartitionCopy]) {
        for copy in copies {
            slots[Key(targetID: copy.topic.targetID, partition: copy.place.partition)]?.copy.damageWasStored(
                copy.unstoredDamage)
        }
        hasUnstoredDamage = slots.values.contains { !$0.copy.unstoredDamage.isEmpty }
    }

    /// A copy that waits for a search for deleted keys, and has nothing else to do.
    package var copyToSearch: PartitionCopy? {
        slots.values.lazy.filter {
            $0.copy.awaitsSearch && $0.copy.runs.isEmpty && $0.copy.unstoredDamage.isEmpty && !$0.isReading
        }
        .map(\.copy).min { $0.place < $1.place }
    }

    /// - Parameter copy: as it was when the search began.
    package mutating func searched(_ copy: PartitionCopy, _ change: (inout PartitionCopy) -> Void) {
        let key = Key(targetID: copy.topic.targetID, partition: copy.place.partition)
        guard slots[key]?.copy.generation == copy.generation else { return }
        change(&slots[key]!.copy)
        warnings += slots[key]!.copy.takeWarnings().map { "\(copy.place): \($0)" }
        writeCount += 1
    }

    // MARK: - Held runs

    package mutating func takeHeldRuns() -> [HeldRun] { exchange(&heldRuns, with: []) }

    package mutating func release(_ run: HeldRun) {
        slots[run.key]?.holds.removeAll { $0.ticket == run.ticket }
    }

    /// Drops the partition's unwritten records, which would fill the buffer. They are fetched again after a pause.
    package mutating func refuse(_ run: HeldRun, _ reason: String, isRetriable: Bool, at now: Instant) {
        if let slot = slots[run.key],
            slot.holds.contains(where: { $0.ticket == run.ticket && $0.generation == slot.copy.generation })
        {
            slots[run.key]!.copy.restart(reason, isRetriable: isRetriable, at: now)
        }
        release(run)
    }

    private mutating func holdLastRun(of key: Key) {
        guard let copy = slots[key]?.copy, let run = copy.runs.last else { return }
        lastTicket += 1
        slots[key]!.holds.append((lastTicket, copy.generation, run.start))
        let chunk = FetchedChunk(place: copy.place, response: run.bytes, from: Offset(run.start))
        heldRuns.append(HeldRun(chunk: chunk, key: key, ticket: lastTicket))
    }

    // MARK: - Requests

    /// The calls to send now. Each must end in `completed`.
    package mutating func calls(source: ClusterView, target: ClusterView, at now: Instant) -> [(
        Channel, any ClientCall
    )] {
        var ready: [Channel: [Key]] = [:]
        var waitingLeaders: Set<BrokerID> = []
        var leaderless: [(Key, Side)] = []
        var buffered = 0
        for (key, slot) in slots {
            let copy = slot.copy
            for run in copy.runs { buffered += run.bytes.count }
            func add(_ step: PartitionCopy.Step?) {
                let side = Channel(step: step, broker: .none).side
                let leader = (side == .source ? source : target)[copy.place]?.leader ?? .none
                if leader == .none { return leaderless.append((key, side)) }
                ready[Channel(step: step, broker: leader), default: []].append(key)
            }
            guard copy.notBefore <= now else { continue }
            if slot.hasWritableRun, !slot.isWriting { add(nil) }
            if slot.isReading { continue }
            // One run is being written while the next is fetched.
            let mayRead =
                copy.runs.count < 2 && !copy.awaitsSearch && !(copy.step == .targetEnd && slot.isWriting)
            if mayRead { add(copy.step) }
            if !mayRead || copy.step != .sourceRecords {
                waitingLeaders.insert(source[copy.place]?.leader ?? .none)
            }
        }
        var calls: [(Channel, any ClientCall)] = []
        for (channel, keys) in ready.sorted(by: { $0.key.rank < $1.key.rank }) where inFlight[channel] == nil
        {
            if channel.step == .sourceRecords, buffered >= Self.bufferedBytesMax || now < nextFetchAt {
                continue
            }
            let keys = select(keys, for: channel, at: now)
            for key in keys {
                if channel.step == nil { slots[key]!.isWriting = true } else { slots[key]!.isReading = true }
                if channel.step == .sourceRecords { slots[key]!.fetchedAt = now }
            }
            let copies = keys.map { slots[$0]!.copy }
            inFlight[channel] = zip(keys, copies).map { ($0, $1.generation) }
            // A long poll would hold up the partitions that become ready meanwhile.
            let waitMs = Int32(min(waitingLeaders.contains(channel.broker) ? 20 : 500, timeoutMs / 2))
            calls.append((channel, call(on: channel, copies, source, waitMs: waitMs)))
        }
        for (key, side) in leaderless { fail(key, .broker(.leaderNotAvailable, nil), side, at: now) }
        return calls
    }

    private func select(_ keys: [Key], for channel: Channel, at now: Instant) -> [Key] {
        var chosen = keys.map { (key: $0, slot: slots[$0]!) }
        if channel.step == .sourceRecords, chosen.contains(where: \.slot.copy.hasUnfetchedRecords) {
            // While some partitions catch up, idle ones would only make each request larger.
            let due = now.adding(milliseconds: -250)
            chosen.removeAll { !$0.slot.copy.hasUnfetchedRecords && $0.slot.fetchedAt > due }
        }
        chosen.sort {
            $0.slot.servedAt != $1.slot.servedAt
                ? $0.slot.servedAt < $1.slot.servedAt : $0.slot.copy.place < $1.slot.copy.place
        }
        guard channel.step == nil else { return chosen.map(\.key) }
        var size = 0
        return chosen.prefix { candidate in
            let isFirst = size == 0
            size += candidate.slot.copy.runs[0].bytes.count
            return isFirst || size <= Self.requestBytesMax
        }.map(\.key)
    }

    private func call(on channel: Channel, _ copies: [PartitionCopy], _ source: ClusterView, waitMs: Int32)
        -> any ClientCall
    {
        switch channel.step {
        case .targetEnd: MirrorRequests.listOffsets(copies.map(\.place), at: MirrorRequests.latest)
        case .sourceStart: MirrorRequests.listOffsets(copies.map(\.place), at: MirrorRequests.earliest)
        case .targetTail:
            MirrorRequests.fetch(copies, fromSource: nil, waitMs: 100, bytesMax: Int32(Self.requestBytesMax))
        case .sourceRecords:
            MirrorRequests.fetch(
                copies, fromSource: source, waitMs: waitMs,
                bytesMax: Int32(min(Self.requestBytesMax, max(1, (bytesPerSecond ?? .max) / 4))))
        case nil:
            MirrorRequests.produce(
                copies.map { ($0.place.topic, $0.topic.targetID, $0.place.partition, $0.runs[0].bytes) },
                timeoutMs: timeoutMs)
        }
    }

    // MARK: - Responses

    package mutating func completed(
        _ channel: Channel, _ result: Result<AdminClient.Answer, ClientError>, at now: Instant,
        clock: Timestamp
    ) {
        var keys: [Key] = []
        for (key, generation) in inFlight.removeValue(forKey: channel) ?? [] {
            if channel.step == nil { slots[key]!.isWriting = false } else { slots[key]!.isReading = false }
            if slots[key]!.copy.generation == generation { keys.append(key) }
        }
        do throws(ClientError) {
            let answer = try result.get()
            switch channel.step {
            case .targetEnd, .sourceStart:
                listed(try answer.read(as: ListOffsetsResponse.self), keys, channel, at: now)
            case .targetTail, .sourceRecords:
                try fetched(try answer.read(as: FetchResponse.self), keys, channel, at: now, clock: clock)
            case nil: produced(try answer.read(as: ProduceResponse.self), keys, at: now)
            }
        } catch {
            for key in keys { fail(key, error, channel.side, at: now) }
        }
        for key in keys {
            warnings += slots[key]!.copy.takeWarnings().map { "\(slots[key]!.copy.place): \($0)" }
            if !slots[key]!.copy.unstoredDamage.isEmpty { hasUnstoredDamage = true }
        }
    }

    /// Finds the partitions of a request by the topic name or id in its response.
    private struct Requested {
        private var byName: [TopicPartition: Key] = [:]
        private var names: [TopicID: String] = [:]

        init(_ keys: [Key], _ slots: [Key: Slot], _ side: Side) {
            for key in keys {
                let copy = slots[key]!.copy
                byName[copy.place] = key
                names[side == .source ? copy.topic.sourceID : copy.topic.targetID] = copy.place.topic
            }
        }

        mutating func take(_ name: String, _ id: TopicID = .zero, _ partition: Int32) -> Key? {
            byName.removeValue(
                forKey: TopicPartition(topic: name.isEmpty ? names[id] ?? "" : name, partition: partition))
        }

        var unanswered: [Key] { Array(byName.values) }
    }

    private mutating func listed(
        _ response: ListOffsetsResponse, _ keys: [Key], _ channel: Channel, at now: Instant
    ) {
        var requested = Requested(keys, slots, channel.side)
        for topic in response.topics {
            for part in topic.partitions where part.errorCode != 0 || part.offset >= 0 {
                guard let key = requested.take(topic.name, .zero, part.partitionIndex) else { continue }
                if part.errorCode != 0 {
                    fail(key, .broker(.of(part.errorCode), nil), channel.side, at: now)
                } else if channel.side == .source {
                    slots[key]!.copy.found(sourceStart: part.offset, at: now)
                } else {
                    slots[key]!.copy.found(targetEnd: part.offset)
                }
            }
        }
        for key in requested.unanswered {
            fail(key, .broker(.offsetNotAvailable, nil), channel.side, at: now)
        }
    }

    private mutating func fetched(
        _ response: FetchResponse, _ keys: [Key], _ channel: Channel, at now: Instant, clock: Timestamp
    )
        throws(ClientError)
    {
        if response.errorCode != 0 { throw .broker(.of(response.errorCode), nil) }
        var requested = Requested(keys, slots, channel.side)
        var byteCount = 0
        // A throttled response has no partitions.
        for topic in response.responses {
            for data in topic.partitions {
                guard let key = requested.take(topic.topic, topic.topicId, data.partitionIndex) else {
                    continue
                }
                if data.errorCode != 0 { staleMetadata.insert(channel.side) }
                guard channel.side == .source else {
                    slots[key]!.copy.found(targetTail: data, at: now)
                    continue
                }
                let (runCount, ageMs): (Int, Int64) = (
                    slots[key]!.copy.runs.count, now.milliseconds(since: slots[key]!.fetchedAt)
                )
                slots[key]!.copy.found(records: data, at: now, clock: clock, ageMs: ageMs)
                if slots[key]!.copy.runs.count > runCount {
                    slots[key]!.servedAt = now
                    if holdsRuns { holdLastRun(of: key) }
                }
                byteCount += data.records?.count ?? 0
            }
        }
        if let bytesPerSecond, byteCount > 0 {
            nextFetchAt = max(nextFetchAt, now.adding(milliseconds: -100)).adding(
                milliseconds: Int64(byteCount * 1000 / bytesPerSecond))
        }
    }

    private mutating func produced(_ response: ProduceResponse, _ keys: [Key], at now: Instant) {
        var requested = Requested(keys, slots, .target)
        for topic in response.responses {
            for part in topic.partitionResponses {
                guard let key = requested.take(topic.name, topic.topicId, part.index) else { continue }
                guard part.errorCode == 0 else {
                    fail(key, .broker(.of(part.errorCode), part.errorMessage), .target, at: now)
                    continue
                }
                let run = slots[key]!.copy.written()
                (copiedBytes, copiedRecords) = (
                    copiedBytes + Int64(run.bytes.count), copiedRecords + run.recordCount
                )
                writeCount += 1
            }
        }
        for key in requested.unanswered {
            fail(key, .malformed("Produce: a partition is missing"), .target, at: now)
        }
    }

    private mutating func fail(_ key: Key, _ error: ClientError, _ side: Side, at now: Instant) {
        if case .broker(.offsetOutOfRange, _) = error {} else { staleMetadata.insert(side) }
        slots[key]!.copy.failed(error, side.rawValue, at: now)
    }
}
