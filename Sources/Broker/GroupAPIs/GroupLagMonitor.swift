import CommitLog
import Groups
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Records
import Requests
import Vocabulary

/// Measures the lag of one loop's groups. Reads the partitions that this broker leads, and fetches from the
/// leaders of the others.
final class GroupLagMonitor {
    private struct Key: Hashable {
        let group: ExactText
        let partition: TopicPartition

        init(_ lag: GroupLag) { (group, partition) = (lag.group.exact, lag.topicPartition) }
    }

    /// A Fetch names a partition once, so groups that share one need separate requests.
    private static let requestsPerLeaderMax: Int = 8

    private let loop: LoopEnvironment
    private let peers: PeerConnections
    /// The result of the current round, or of the last one.
    private var lags: [GroupLag] = []
    /// The current round's outstanding requests and reads.
    private var pendingCount: Int = 0
    private var isRoundObsolete: Bool = false

    init(loop: LoopEnvironment, peers: PeerConnections) {
        self.loop = loop
        self.peers = peers
    }

    func measure(_ machines: [GroupShard]) {
        if machines.isEmpty {
            // The partitions' new leaders report these groups now.
            loop.broker.metrics.publish(groupLags: [], of: loop.id)
            isRoundObsolete = true
        }
        guard pendingCount == 0 else { return }
        isRoundObsolete = false
        let previous = Dictionary(lags.map { (Key($0), $0) }) { first, _ in first }
        lags = []
        var local: [LocalLagReads.Item] = []
        var remote: [BrokerID: [Int]] = [:]
        let image = loop.topology.image
        for machine in machines {
            for (group, topic, index, offset) in machine.committed(atMost: Metrics.groupLagsMax - lags.count)
            {
                guard let id = image.topicIDs[topic], let leader = image.partition(id, index)?.leader else {
                    continue
                }
                var lag = GroupLag(group: group, topic: topic, partition: index, committed: offset)
                if let last = previous[Key(lag)], last.committed == offset { lag = last }
                if let partition = loop.topology.topic(id: id)?.partition(index), partition.isLed,
                    let reader = partition.reader
                {
                    local.append(
                        .init(
                            position: lags.count, lag: lag, reader: reader,
                            highWatermark: partition.highWatermark))
                } else if leader != .none {
                    remote[leader, default: []].append(lags.count)
                }
                lags.append(lag)
            }
        }
        pendingCount = 1
        for leader in remote.keys.sorted() { fetch(remote[leader]!, from: leader) }
        if local.isEmpty { return stepEnded() }
        let reads = LocalLagReads(local)
        loop.work.run(reads) { [unowned self] in
            for item in reads.items { lags[item.position] = item.lag }
            stepEnded()
        }
    }

    private func stepEnded() {
        pendingCount -= 1
        if pendingCount == 0, !isRoundObsolete { loop.broker.metrics.publish(groupLags: lags, of: loop.id) }
    }

    private func fetch(_ positions: [Int], from leader: BrokerID) {
        var rest = positions
        for _ in 0..<Self.requestsPerLeaderMax where !rest.isEmpty {
            var asked: [TopicPartition: Int] = [:]
            rest.removeAll { position in
                guard asked[lags[position].topicPartition] == nil else { return false }
                asked[lags[position].topicPartition] = position
                return true
            }
            pendingCount += 1
            // Later versions identify topics by id.
            peers.call(request(for: asked), versionMax: 12, to: leader, for: .groupLag) {
                [unowned self] response in
                for topic in response?.responses ?? [] {
                    for part in topic.partitions where part.errorCode == 0 {
                        guard
                            let position = asked[
                                TopicPartition(topic: topic.topic, partition: part.partitionIndex)]
                        else { continue }
                        lags[position].update(highWatermark: Offset(part.highWatermark)) {
                            part.records ?? []
                        }
                    }
                }
                stepEnded()
            }
        }
    }

    private func request(for asked: [TopicPartition: Int]) -> FetchRequest {
        var request = FetchRequest()
        (request.maxWaitMs, request.minBytes, request.maxBytes) = (0, 0, 1 << 20)
        for id in asked.keys.sorted() {
            if request.topics.last?.topic != id.topic {
                request.topics.append(FetchRequest.FetchTopic())
                request.topics[request.topics.count - 1].topic = id.topic
            }
            let lag = lags[asked[id]!]
            var wanted = FetchRequest.FetchPartition()
            (wanted.partition, wanted.fetchOffset) = (id.partition, lag.committed.value)
            wanted.partitionMaxBytes = lag.nextRecord == nil ? 16 << 10 : 0
            request.topics[request.topics.count - 1].partitions.append(wanted)
        }
        return request
    }
}

/// Reads the first unconsumed batch of local partitions, in the work pool.
private final class LocalLagReads: Work, @unchecked Sendable {
    struct Item {
        let position: Int
        var lag: GroupLag
        let reader: LogReader
        let highWatermark: Offset
    }

    private static let itemsPerStep: Int = 16

    private(set) var items: [Item]
    private var next: Int = 0

    init(_ items: [Item]) { self.items = items }

    func step() -> Bool {
        let end = min(next + Self.itemsPerStep, items.count)
        for index in next..<end {
            let item = items[index]
            items[index].lag.update(highWatermark: item.highWatermark) {
                (try? item.reader.batches(from: max(item.lag.committed, item.reader.startOffset), maxBytes: 1))
                    ?? []
            }
        }
        next = end
        return next < items.count
    }
}

extension GroupLag {
    fileprivate var topicPartition: TopicPartition { TopicPartition(topic: topic, partition: partition) }

    /// - Parameter nextBatch: called only if the time of the next record is not known from an earlier round.
    fileprivate mutating func update(highWatermark: Offset, nextBatch: () -> [UInt8]) {
        records = max(0, highWatermark - max(0, committed))
        if records == 0 { nextRecord = nil }
        guard records > 0, nextRecord == nil, let header = try? BatchHeader(nextBatch().span.bytes, at: 0)
        else { return }
        // The batch's first timestamp is at most a few milliseconds before the record's.
        let hasBaseTimestamp = header.timestampType == .createTime && !header.hasDeleteHorizon
        nextRecord = Timestamp(
            milliseconds: max(0, hasBaseTimestamp ? header.baseTimestamp : header.maxTimestamp))
    }
}
