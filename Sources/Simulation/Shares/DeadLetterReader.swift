import CommitLog
import Metadata
import Partitions
import Records
import Vocabulary

/// Reads the dead-letter topics from their leaders' logs.
final class DeadLetterReader {
    private unowned let cluster: Cluster
    private let partitions: [TopicPartition]
    private let scratch = CodecScratch()
    private var positions: [TopicPartition: Int64] = [:]

    init(_ options: ShareOptions, cluster: Cluster) {
        self.cluster = cluster
        partitions = options.deadLetterTopics.flatMap { name, count in
            (0..<count).map { TopicPartition(topic: name, partition: $0) }
        }
    }

    var hasLeaders: Bool { partitions.allSatisfy { log(of: $0) != nil } }

    /// The committed letters that no earlier call has returned.
    func readNew() throws(Violation) -> [DeadLetter] {
        var letters: [DeadLetter] = []
        for id in partitions {
            guard let log = log(of: id) else { continue }
            while case let position = positions[id] ?? 0, position < log.highWatermark.value {
                for batch in try batches(in: log, from: position) {
                    for (offset, record) in batch.records {
                        letters.append(
                            try DeadLetter(record, headers: batch.letterHeaders[offset] ?? [:], in: id.topic))
                    }
                    positions[id] = batch.header.nextOffset
                }
            }
        }
        return letters
    }

    private func log(of id: TopicPartition) -> Partition.Bounds? {
        guard let leader = cluster.state(of: id.topic, partition: id.partition)?.leader, leader != .none
        else {
            return nil
        }
        let partition = cluster.node(Int(leader.value)).topology?.topic(named: id.topic)?.partition(
            id.partition)
        return try? partition?.bounds(currentEpoch: .unknown)
    }

    private func batches(in log: Partition.Bounds, from position: Int64) throws(Violation) -> [StrictBatch] {
        let bytes: [UInt8]
        do {
            bytes = try log.reader.consumerBatches(
                from: Offset(position), maxBytes: 1 << 20, bound: log.highWatermark, tellsAborted: false
            ).bytes
        } catch {
            throw Violation("an in-sync replica can be read", "\(error) at \(position)")
        }
        let batches = try StrictBatch.decodeAll(bytes, scratch: scratch)
        if batches.isEmpty { throw Violation("an in-sync replica can be read", "no record at \(position)") }
        return batches
    }
}
