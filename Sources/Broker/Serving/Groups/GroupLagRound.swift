import Client
import CommitLog
import Groups
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Records
import Vocabulary

/// Finds out how far groups are behind, now and then: in partitions that are led here by looking into their logs, in others by asking their leaders.
final class GroupLagRound: Work, @unchecked Sendable {
    struct Local {
        /// In the list of all.
        let index: Int
        let lag: GroupLag
        let reader: LogReader
        let highWatermark: Offset
    }

    /// The loop's; what the pool finds is kept apart until both are done.
    fileprivate(set) var lags: [GroupLag]
    private var found: [GroupLag] = []
    private let local: [Local]
    private var looked = 0
    /// Leaders that have not answered yet, and the look into the logs.
    fileprivate var awaited = 1

    private static let looksAtOnce = 16

    init(_ lags: [GroupLag], local: [Local]) {
        self.lags = lags
        self.local = local
    }

    func step() -> Bool {
        for one in local[looked..<min(looked + Self.looksAtOnce, local.count)] {
            let offset = max(one.lag.committed, one.reader.startOffset)
            found.append(Self.seen(one.lag, highWatermark: one.highWatermark) { (try? one.reader.batches(from: offset, maxBytes: 1)) ?? [] })
        }
        looked += Self.looksAtOnce
        return looked < local.count
    }

    /// - Parameter batch: the first that it has not read, asked for only where that is not known from before.
    fileprivate static func seen(_ lag: GroupLag, highWatermark: Offset, _ batch: () -> [UInt8]) -> GroupLag {
        var lag = lag
        lag.records = max(0, highWatermark - max(0, lag.committed))
        if lag.records == 0 { lag.nextRecord = nil }
        guard lag.records > 0, lag.nextRecord == nil, let header = try? BatchHeader(batch().span.bytes, at: 0) else { return lag }
        // When its batch was begun: some milliseconds before itself, at most.
        let isOfProducer = header.timestampType == .createTime && !header.hasDeleteHorizon
        lag.nextRecord = Timestamp(milliseconds: max(0, isOfProducer ? header.baseTimestamp : header.maxTimestamp))
        return lag
    }

    fileprivate func takeFound() { for (one, lag) in zip(local, found) { lags[one.index] = lag } }
}

extension DataLoop {
    private static let lagsEveryMs: Int64 = 10_000
    /// Of one broker's groups: more would be too much for whoever collects the numbers.
    private static let lagsMax = 10_000

    /// - Returns: when the next round is due.
    func lookForLags() -> Instant? {
        guard id == .coordinators else { return nil }
        if shards.all.isEmpty {
            // Others say it now.
            if groups.hasPublished { broker.metrics.publish(groupLags: []) }
            if groups.hasPublished { publishCoordinated() }
            groups.hasPublished = false
            return nil
        }
        if now.instant < groups.nextLags { return groups.nextLags }
        groups.nextLags = now.instant.adding(milliseconds: Self.lagsEveryMs)
        groups.hasPublished = true
        publishCoordinated()
        if groups.isLookingForLags { return groups.nextLags }
        let before = Dictionary(broker.metrics.groupLags.map { (LagKey($0), $0) }) { first, _ in first }
        var lags: [GroupLag] = []
        var local: [GroupLagRound.Local] = []
        var remote = [BrokerID: [Int]]()
        for shard in shards.sorted(.groups) {
            for (group, topic, partition, offset) in shard.groups?.committed(atMost: Self.lagsMax - lags.count) ?? [] {
                guard let known = topology.image.topic(named: topic), let leader = topology.image.partition(known.id, partition)?.leader else { continue }
                var lag = GroupLag(group: group, topic: topic, partition: partition, committed: offset)
                if let last = before[LagKey(lag)], last.committed == offset { lag = last }
                if let here = topology.topic(id: known.id)?.partition(partition), here.isLed, let reader = here.reader {
                    local.append(GroupLagRound.Local(index: lags.count, lag: lag, reader: reader, highWatermark: here.highWatermark))
                } else if leader != .none {
                    remote[leader, default: []].append(lags.count)
                }
                lags.append(lag)
            }
        }
        if lags.isEmpty {
            broker.metrics.publish(groupLags: [])
            return groups.nextLags
        }
        let round = GroupLagRound(lags, local: local)
        groups.isLookingForLags = true
        for (leader, indexes) in remote.sorted(by: { $0.key < $1.key }) { ask(leader, round, indexes) }
        emit(.work(WorkRequest(round, for: nil, loop: id)))
        return groups.nextLags
    }

    private struct LagKey: Hashable {
        let group: ExactText
        let topic: String
        let partition: Int32

        init(_ lag: GroupLag) { (group, topic, partition) = (lag.group.exact, lag.topic, lag.partition) }
    }

    /// A request names a partition once, and groups may be at different places of it.
    private func ask(_ leader: BrokerID, _ round: GroupLagRound, _ indexes: [Int]) {
        var left = indexes
        for _ in 0..<8 where !left.isEmpty {
            var named: Set<TopicPartition> = []
            var asked: [Int] = []
            left.removeAll { index in
                let lag = round.lags[index]
                guard named.insert(TopicPartition(topic: lag.topic, partition: lag.partition)).inserted else { return false }
                asked.append(index)
                return true
            }
            var request = FetchRequest()
            (request.maxWaitMs, request.minBytes, request.maxBytes) = (0, 0, 1 << 20)
            request.topics = Dictionary(grouping: asked, by: { round.lags[$0].topic }).sorted { $0.key < $1.key }.map { name, indexes in
                var topic = FetchRequest.FetchTopic()
                topic.topic = name
                topic.partitions = indexes.map { index in
                    var wanted = FetchRequest.FetchPartition()
                    wanted.partition = round.lags[index].partition
                    wanted.fetchOffset = round.lags[index].committed.value
                    wanted.partitionMaxBytes = round.lags[index].nextRecord == nil ? 16 << 10 : 0
                    return wanted
                }
                return topic
            }
            round.awaited += 1
            let deadline = now.instant.adding(milliseconds: Self.answerMs)
            peers.ask(.groupLags(round, asked), MessageCall(request, versionMax: 12), on: PeerLane(broker: leader, client: .max - 2), by: deadline, now: now.instant)
        }
    }

    /// - Parameter response: nil: there is no answer.
    func lagsFound(_ round: GroupLagRound, _ asked: [Int], _ response: FetchResponse?) {
        let places = Dictionary(asked.map { (TopicPartition(topic: round.lags[$0].topic, partition: round.lags[$0].partition), $0) }) { first, _ in first }
        for topic in response?.responses ?? [] {
            for part in topic.partitions where part.errorCode == 0 {
                guard let index = places[TopicPartition(topic: topic.topic, partition: part.partitionIndex)] else { continue }
                round.lags[index] = GroupLagRound.seen(round.lags[index], highWatermark: Offset(part.highWatermark)) { part.records ?? [] }
            }
        }
        lookedForLags(round)
    }

    func lookedForLags(_ round: GroupLagRound) {
        round.awaited -= 1
        guard round.awaited == 0 else { return }
        groups.isLookingForLags = false
        round.takeFound()
        broker.metrics.publish(groupLags: round.lags)
    }
}
