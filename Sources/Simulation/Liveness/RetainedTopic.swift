import CommitLog
import HashTreeCollections
import Messages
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
    private let logs: [RecordLedger]

    private var world: World { cluster.world }
    private var rule: String { "\(contents) are kept for their retention time" }

    init(_ contents: Contents, cluster: Cluster) {
        (self.contents, self.cluster) = (contents, cluster)
        partitions = 0..<Int32(cluster.brokerNodes.count)
        logs = partitions.map {
            RecordLedger(
                TopicSpec(contents.rawValue), partition: $0, hasClockSkew: false, world: cluster.world)
        }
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
    func appendRecord(of partition: Int32, to builder: inout BatchBuilder) -> KeyedRecord {
        let log = logs[Int(partition)]
        let (id, size) = (log.entries.count, world.workload.once(in: 4) ? 2 * Sickness.segmentBytesMax : 10)
        let record = builder.append(
            id: id, key: id, value: contents == .tombstones ? nil : [UInt8](repeating: 0x78, count: size),
            timestamp: world.wallClockMs, schedule: id % 7 == 6 ? "\(world.wallClockMs + 3_600_000)" : nil)
        log.add([record], in: nil)
        return record
    }

    func didAcknowledge(_ record: KeyedRecord, partition: Int32, offset: Int64) {
        world.check("Produce to \(name)-\(partition)") { () throws(Violation) in
            try logs[Int(partition)].acknowledge(record, at: offset)
        }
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
            do {
                let (log, stored) = (logs[Int(replica.key.partition)], try records(in: reader))
                try log.check(logStart: stored.start)
                try log.check(stored, readsCommitted: false)
                try log.check(end: stored.end, known: log.end)
            } catch { throw Violation(error.rule, "\(Self.describe(replica, on: node)): \(error.details)") }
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

    private func records(in reader: LogReader) throws(Violation) -> FetchedRange {
        var (stored, data) = (FetchedRange(from: reader.startOffset.value), FetchResponse.PartitionData())
        while stored.end < reader.endOffset.value {
            do { data.records = try reader.batches(from: Offset(stored.end), maxBytes: 16 << 20) } catch {
                throw Violation("an in-sync replica can be read", "\(error) at \(stored.end)")
            }
            if data.records == [] { break }
            try stored.add(data, mayHaveGaps: true, scratch: cluster.kafka.scratch)
        }
        return stored
    }
}
