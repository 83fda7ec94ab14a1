import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Records
import Vocabulary

/// A topic with one partition for each broker. Its keys are unique and its retention is days, so every
/// acknowledged record must stay.
final class RetainedTopic {
    enum Contents: String { case records, tombstones }

    let contents: Contents
    let partitions: Range<Int32>
    private unowned let cluster: Cluster
    private var nextKey = 0
    private var acknowledged: [Int32: [(offset: Int64, key: Int)]] = [:]

    private var world: World { cluster.world }
    private var rule: String { "\(contents) are kept for their retention time" }

    init(_ contents: Contents, cluster: Cluster) {
        (self.contents, self.cluster) = (contents, cluster)
        partitions = 0..<Int32(cluster.brokerNodes.count)
    }

    var name: String { contents.rawValue }
    var id: TopicID? { cluster.newestImage?.topicIDs[name] }

    var configs: KeyValuePairs<String, String> {
        switch contents {
        case .records: ["segment.ms": "5000"]
        case .tombstones:
            ["cleanup.policy": "compact", "segment.ms": "2000", "min.cleanable.dirty.ratio": "0.01"]
        }
    }

    /// Appends one record. Some are large, and some are scheduled for a time after the end of the run.
    /// - Returns: its key.
    func appendRecord(to builder: inout BatchBuilder) -> Int {
        nextKey += 1
        let size = world.workload.once(in: 4) ? 2 * Sickness.segmentBytesMax : 10
        let schedule = (KeyedRecord.scheduleHeader, Array("\(world.wallClockMs + 3_600_000)".utf8))
        builder.append(
            timestamp: world.wallClockMs, key: ZnodeClient.bytes(of: Int64(nextKey)),
            value: contents == .tombstones ? nil : [UInt8](repeating: 0x78, count: size),
            headers: nextKey.isMultiple(of: 7) ? [schedule] : [])
        return nextKey
    }

    func didAcknowledge(_ key: Int, partition: Int32, offset: Int64) {
        acknowledged[partition, default: []].append((offset, key))
        cluster.kafka.count(\.produced)
    }

    // MARK: - Checks

    func checkLogStartOffsets() throws(Violation) {
        let losses = replicas.compactMap { node, replica -> String? in
            guard let start = replica.reader?.startOffset.value, start > 0 else { return nil }
            return "\(Self.describe(replica, on: node)) has deleted \(start) of \(replica.logEnd) records"
        }
        if !losses.isEmpty { throw Violation(rule, losses.joined(separator: "; ")) }
    }

    /// Every in-sync replica has every acknowledged record, once and at its offset.
    func checkReplicas() throws(Violation) {
        for (node, replica) in replicas where cluster.isInSync(replica, on: node) {
            guard let reader = replica.reader else { continue }
            let stored = Dictionary(grouping: try Self.records(in: reader), by: \.record.key)
            for (offset, key) in acknowledged[replica.key.partition] ?? [] {
                let found = stored[key]?.map(\.offset) ?? []
                if found == [offset] { continue }
                let subject = Self.describe(replica, on: node)
                if found.isEmpty { throw Violation(rule, "\(subject) lacks offset \(offset)") }
                throw Violation(KafkaClient.kept, "\(subject) has the record of offset \(offset) at \(found)")
            }
        }
    }

    private var replicas: [(SimulatedNode, Partition)] {
        cluster.brokerNodes.flatMap { node in
            (node.topology?.topic(named: name)?.partitions ?? []).compactMap { $0.map { (node, $0) } }
        }
    }

    private static func describe(_ replica: Partition, on node: SimulatedNode) -> String {
        "\(replica.isLed ? "leader" : "follower") \(node.number) of \(replica.id)"
    }

    private static func records(in reader: LogReader) throws(Violation) -> [(
        offset: Int64, record: KeyedRecord
    )] {
        let scratch = CodecScratch()
        var records: [(offset: Int64, record: KeyedRecord)] = []
        var position = reader.startOffset
        while position < reader.endOffset {
            let bytes: [UInt8]
            do { bytes = try reader.batches(from: position, maxBytes: 16 << 20) } catch {
                throw Violation("an in-sync replica can be read", "\(error) at \(position)")
            }
            let read = try StrictBatch.decodeAll(bytes, scratch: scratch).flatMap(\.records).filter {
                $0.offset >= position.value
            }
            records += read
            position = Offset((read.last?.offset ?? position.value) + 1)
        }
        return records
    }
}
