import BrokerRuntime
import Client
package import CommitLog
import HashTreeCollections
import Messages
import Metadata
package import Partitions
import Records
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

    /// A Fetch names a partition once, so several offsets in one partition need separate requests.
    static let fetchesPerLeaderMax: Int = 8
    private static let latest: Int64 = -1
    private static let earliest: Int64 = -2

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
            listOffsets(Self.earliest, of: ids, at: leader) { [unowned self] starts in
                if starts.isEmpty { return gathering.end() }
                listOffsets(Self.latest, of: ids, at: leader) { ends in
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
            for topic in response?.topics ?? [] {
                for part in topic.partitions where part.errorCode == 0 && part.offset >= 0 {
                    found[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = Offset(
                        part.offset)
                }
            }
            completion(found)
        }
    }

    // MARK: - Times

    /// - Parameter records: sorted.
    package func times(of records: [Record], completion: @escaping ([Record: Timestamp]) -> Void) {
        let gathering = Gathering(completion)
        var reads: [LocalTimeReads.Read] = []
        var remote: [BrokerID: [[Record]]] = [:]
        var (previous, fetchIndex): (TopicPartition?, Int) = (nil, 0)
        for record in records {
            (previous, fetchIndex) = (record.partition, record.partition == previous ? fetchIndex + 1 : 0)
            if let (partition, reader) = local(record.partition) {
                if record.offset < reader.startOffset {
                    gathering.found[record] = remoteTimes.time(
                        of: record, in: partition, reader)
                } else {
                    reads.append((record, reader, partition.highWatermark))
                }
            } else if let leader = leader(of: record.partition), leader != loop.nodeID,
                fetchIndex < Self.fetchesPerLeaderMax
            {
                if remote[leader, default: []].count == fetchIndex { remote[leader, default: []].append([]) }
                remote[leader]![fetchIndex].append(record)
            }
        }
        for (leader, fetches) in remote.sorted(by: { $0.key < $1.key }) {
            for wanted in fetches { fetch(wanted, from: leader, into: gathering) }
        }
        if reads.isEmpty { return gathering.end() }
        let work = LocalTimeReads(reads)
        loop.work.run(work) {
            gathering.found.merge(work.found) { $1 }
            gathering.end()
        }
    }

    private func fetch(
        _ records: [Record], from leader: BrokerID, into gathering: Gathering<Record, Timestamp>
    ) {
        var request = FetchRequest(maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20)
        var asked: [TopicPartition: Record] = [:]
        for record in records {
            if request.topics.last?.topic != record.partition.topic {
                request.topics.append(FetchRequest.FetchTopic())
                request.topics[request.topics.count - 1].topic = record.partition.topic
            }
            let wanted = FetchRequest.FetchPartition(
                partition: record.partition.partition, fetchOffset: record.offset.value,
                partitionMaxBytes: 16 << 10)
            request.topics[request.topics.count - 1].partitions.append(wanted)
            asked[record.partition] = record
        }
        gathering.begin()
        // Later versions identify topics by id.
        peers.call(request, versionMax: 12, to: leader, for: .groupLag) { [asked] response in
            for topic in response?.responses ?? [] {
                for part in topic.partitions where part.errorCode == 0 {
                    let id = TopicPartition(topic: topic.topic, partition: part.partitionIndex)
                    guard let record = asked[id] else { continue }
                    gathering.found[record] = firstTime(
                        in: part.records ?? [], end: Offset(part.highWatermark))
                }
            }
            gathering.end()
        }
    }
}

/// Reads the batches of local partitions, in the work pool. The loop reads `found` only after the work has ended.
private final class LocalTimeReads: Work, @unchecked Sendable {
    typealias Read = (record: LagReader.Record, reader: LogReader, end: Offset)

    private static let readsPerStep: Int = 16

    private var pending: ArraySlice<Read>
    private(set) var found: [LagReader.Record: Timestamp] = [:]

    init(_ reads: [Read]) { pending = reads[...] }

    func step() -> Bool {
        for (record, reader, end) in pending.prefix(Self.readsPerStep) {
            found[record] = firstTime(
                in: (try? reader.batches(from: record.offset, maxBytes: 16 << 10)) ?? [], end: end)
        }
        pending = pending.dropFirst(Self.readsPerStep)
        return !pending.isEmpty
    }
}

/// Finds the timestamps of records that are no longer in the local log.
package protocol OlderRecordTimes {
    /// Nil until it is known. It does not wait.
    func time(of record: LagReader.Record, in partition: Partition, _ local: LogReader) -> Timestamp?
}

/// The batch's first timestamp is at most a few milliseconds before that of a record in it.
/// - Returns: nil if only markers, aborted transactions and empty batches are left before `end`.
package func firstTime(in batches: [UInt8], end: Offset = Offset(.max)) -> Timestamp? {
    // The batches that may be read. Those of a transaction count until its marker says otherwise.
    var (readable, last, position): ([BatchHeader], BatchHeader?, Int) = ([], nil, 0)
    while position < batches.count, let header = try? BatchHeader(batches.span.bytes, at: position),
        header.baseOffset < end.value
    {
        let marker: TransactionMarker? = TransactionMarker(
            batches.span.bytes.extracting(droppingFirst: position), header)
        if marker?.isCommit == false {
            readable.removeAll { $0.isTransactional && $0.producerID == header.producerID }
        }
        if !header.isControl, header.recordCount > 0 { readable.append(header) }
        let isCommitted: Bool =
            marker?.isCommit == true && readable.contains { $0.producerID == header.producerID }
        (last, position) = (header, position + max(1, header.sizeInBytes))
        if isCommitted || readable.first?.isTransactional == false { break }
    }
    guard let header = readable.first ?? last,
        !readable.isEmpty || header.nextOffset < end.value && header.maxTimestamp > 0
    else { return nil }
    let hasBaseTimestamp = header.timestampType == .createTime && !header.hasDeleteHorizon
    return Timestamp(milliseconds: max(0, hasBaseTimestamp ? header.baseTimestamp : header.maxTimestamp))
}
