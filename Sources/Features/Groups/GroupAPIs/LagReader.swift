import BrokerRuntime
import Client
package import CommitLog
import HashTreeCollections
import Messages
import Metadata
package import Partitions
package import Requests
package import Vocabulary

/// Gets the offsets and record times that consumer lag is computed from. Reads the partitions that this broker
/// leads, and sends requests to the leaders of the others. What cannot be read is missing from a result.
package final class LagReader {
    package struct Bounds {
        let topicID: TopicID
        package let start: Offset
        /// The high watermark.
        package let end: Offset
    }

    package struct Record: Hashable, Comparable {
        let partition: TopicPartition
        let topicID: TopicID
        package let offset: Offset

        package init(partition: TopicPartition, topicID: TopicID, offset: Offset) {
            (self.partition, self.topicID, self.offset) = (partition, topicID, offset)
        }

        package static func < (a: Record, b: Record) -> Bool {
            (a.partition, a.offset) < (b.partition, b.offset)
        }
    }

    /// Collects the results of several requests, and completes after the last one.
    private final class Gathering<Key: Hashable, Value> {
        var found: [Key: Value] = [:]
        private var pendingCount: Int = 1
        private let completion: ([Key: Value]) -> Void

        init(_ completion: @escaping ([Key: Value]) -> Void) { self.completion = completion }

        func begin() { pendingCount += 1 }

        func end() {
            pendingCount -= 1
            if pendingCount == 0 { completion(found) }
        }
    }

    /// A request names a partition once, so several offsets in one partition need separate requests.
    private static let requestsPerLeaderMax: Int = 8

    private let loop: LoopEnvironment
    private lazy var remoteTimes: any OlderRecordTimes = loop.registry.part()
    private let peers: PeerConnections

    package init(loop: LoopEnvironment, peers: PeerConnections) {
        self.loop = loop
        self.peers = peers
    }

    func leader(of partition: TopicPartition) -> BrokerID? {
        let image = loop.topology.image
        guard let id = image.topicIDs[partition.topic], let state = image.partition(id, partition.partition)
        else { return nil }
        return state.leader == .none ? nil : state.leader
    }

    private func local(_ id: TopicPartition) -> (partition: Partition, reader: LogReader)? {
        guard let partition = loop.topology.topic(named: id.topic)?.partition(id.partition), partition.isLed,
            let reader = partition.reader
        else { return nil }
        return (partition, reader)
    }

    // MARK: - Offsets

    /// - Parameter partitions: sorted.
    package func bounds(
        of partitions: [TopicPartition], completion: @escaping ([TopicPartition: Bounds]) -> Void
    ) {
        let gathering = Gathering(completion)
        let image = loop.topology.image
        var remote: [BrokerID: [TopicPartition]] = [:]
        for id in partitions {
            if let (partition, _) = local(id) {
                gathering.found[id] = Bounds(
                    topicID: partition.topicID, start: partition.tier.logStart, end: partition.highWatermark)
            } else if let leader = leader(of: id), leader != loop.nodeID {
                remote[leader, default: []].append(id)
            }
        }
        for (leader, ids) in remote.sorted(by: { $0.key < $1.key }) {
            gathering.begin()
            listOffsets(ListOffsetsRequest.earliest, of: ids, at: leader) { [unowned self] starts in
                if starts.isEmpty { return gathering.end() }
                listOffsets(ListOffsetsRequest.latest, of: ids, at: leader) { ends in
                    for id in ids {
                        guard let start = starts[id], let end = ends[id],
                            let topicID = image.topicIDs[id.topic]
                        else { continue }
                        gathering.found[id] = Bounds(topicID: topicID, start: start, end: end)
                    }
                    gathering.end()
                }
            }
        }
        gathering.end()
    }

    private func listOffsets(
        _ timestamp: Int64, of partitions: [TopicPartition], at leader: BrokerID,
        completion: @escaping ([TopicPartition: Offset]) -> Void
    ) {
        peers.call(ListOffsetsRequest(partitions, at: timestamp), versionMax: 7, to: leader, for: .groupLag) {
            response in
            var found: [TopicPartition: Offset] = [:]
            for (id, result) in response?.results ?? [] where result.errorCode == 0 && result.offset >= 0 {
                found[id] = Offset(result.offset)
            }
            completion(found)
        }
    }

    // MARK: - Times

    /// The time of the first record from each offset on. Open and aborted transactions have none, so a result is final.
    /// - Parameter records: sorted.
    package func times(of records: [Record], completion: @escaping ([Record: Timestamp]) -> Void) {
        let gathering = Gathering(completion)
        var reads: [LocalTimeReads.Read] = []
        var remote: [BrokerID: [[Record]]] = [:]
        var (previous, round): (TopicPartition?, Int) = (nil, 0)
        for record in records {
            (previous, round) = (record.partition, record.partition == previous ? round + 1 : 0)
            if let (partition, reader) = local(record.partition) {
                if record.offset < reader.startOffset {
                    gathering.found[record] = remoteTimes.time(
                        of: record, in: partition, reader)
                } else {
                    let bound: Offset = reader.lastStableOffset(highWatermark: partition.highWatermark)
                    reads.append((record, reader.recordLookUp(from: record.offset, bound: bound)))
                }
            } else if let leader = leader(of: record.partition), leader != loop.nodeID,
                round < Self.requestsPerLeaderMax
            {
                if remote[leader, default: []].count == round { remote[leader, default: []].append([]) }
                remote[leader]![round].append(record)
            }
        }
        for (leader, rounds) in remote.sorted(by: { $0.key < $1.key }) {
            for wanted in rounds { requestTimes(of: wanted, from: leader, into: gathering) }
        }
        if reads.isEmpty { return gathering.end() }
        let work = LocalTimeReads(reads)
        loop.work.run(work) {
            gathering.found.merge(work.found) { $1 }
            gathering.end()
        }
    }

    private func requestTimes(
        of records: [Record], from leader: BrokerID, into gathering: Gathering<Record, Timestamp>
    ) {
        let asked: [TopicPartition: Record] = Dictionary(
            uniqueKeysWithValues: records.map { ($0.partition, $0) })
        let request = ListOffsetsRequest(
            records.map(\.partition), at: ListOffsetsRequest.latest, readsCommitted: true
        ) {
            $1.timeOfOffset = asked[$0]?.offset.value ?? -1
        }
        gathering.begin()
        peers.call(request, versionMax: 7, to: leader, for: .groupLag) { response in
            for (id, result) in response?.results ?? [] where result.errorCode == 0 {
                guard let record = asked[id], (0 ..< .max).contains(result.timestamp) else { continue }
                gathering.found[record] = Timestamp(milliseconds: result.timestamp)
            }
            gathering.end()
        }
    }
}

/// Reads the batches of local partitions, in the work pool. The loop reads `found` only after the work has ended.
private final class LocalTimeReads: Work, @unchecked Sendable {
    typealias Read = (record: LagReader.Record, lookUp: TimeLookUp)

    private var pending: [Read]
    private(set) var found: [LagReader.Record: Timestamp] = [:]

    init(_ reads: [Read]) { pending = reads }

    func step() -> Bool {
        let step: TimeLookUp.Step? = try? pending[pending.count - 1].lookUp.step()
        if step == .more { return true }
        let record: LagReader.Record = pending.removeLast().record
        if case .found(let first) = step { found[record] = first?.timestamp }
        return !pending.isEmpty
    }
}

/// Finds the timestamps of records that are no longer in the local log.
package protocol OlderRecordTimes {
    /// Nil until it is known. It does not wait.
    func time(of record: LagReader.Record, in partition: Partition, _ local: LogReader) -> Timestamp?
}
