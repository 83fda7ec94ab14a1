import CommitLog
import Coordinators
import Partitions
import Records
import Replication
import Vocabulary

extension PartitionWriter {
    private static let coordinatorBatchBytes: Int = 512 << 10

    /// Appends a coordinator's records. Those of a producer's transaction get their own batches.
    /// - Returns: the end offset, or nil if not all of them were appended.
    func append(
        _ records: [CoordinatorRecord], to partition: Partition, in epoch: LeaderEpoch, now: Timestamp
    ) -> Offset? {
        var builder = BatchBuilder()
        var producer: CoordinatorRecord.Producer?
        for record in records {
            if !builder.isEmpty,
                record.producer != producer || builder.sizeInBytes >= Self.coordinatorBatchBytes
            {
                guard append(batch: builder.finish(), to: partition, in: epoch) != nil else { return nil }
            }
            producer = record.producer
            (builder.producerID, builder.producerEpoch) = (producer?.id ?? -1, producer?.epoch ?? -1)
            builder.isTransactional = producer != nil
            builder.append(timestamp: now.milliseconds, key: record.key, value: record.value)
        }
        return append(batch: builder.finish(), to: partition, in: epoch)
    }

    private func append(batch: consuming [UInt8], to partition: Partition, in epoch: LeaderEpoch) -> Offset? {
        batch.withUnsafeMutableBytes { bytes in
            guard let header = try? BatchHeader(bytes.bytes, at: 0) else {
                invariantFailed("a locally built batch has no valid header")
            }
            var items = [AppendItem(bytes: bytes, header: header, transaction: .known)]
            let appended = append(&items, to: partition, in: epoch, awaitsCommit: true)
            // The batch is rejected if its producer was fenced after the coordinator's check.
            guard appended.failure == nil, case .appended(let base, _) = items[0].outcome else { return nil }
            return base + Int64(header.lastOffsetDelta) + 1
        }
    }
}
