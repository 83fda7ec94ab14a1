package import CommitLog
package import Partitions
import Records
package import Vocabulary

/// A batch that outlives the buffer in which it arrived.
package final class OwnedBatch {
    package var item: AppendItem

    package init(copying original: AppendItem) {
        item = original
        item.bytes = .allocate(byteCount: original.bytes.count, alignment: 8)
        item.bytes.copyMemory(from: UnsafeRawBufferPointer(original.bytes))
    }

    /// For a batch that this broker has built.
    package init(_ batch: [UInt8], transaction: AppendItem.Transaction = .known) {
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: batch.count, alignment: 8)
        bytes.copyBytes(from: batch)
        guard let header = try? BatchHeader(bytes.bytes, at: 0) else {
            invariantFailed("a locally built batch has no valid header")
        }
        item = AppendItem(bytes: bytes, header: header, transaction: transaction)
    }

    deinit { item.bytes.deallocate() }

    /// The offset after its last record. Nil unless it was appended.
    package var end: Offset? {
        guard case .appended(let base, _) = item.outcome else { return nil }
        return base + Int64(item.header.lastOffsetDelta) + 1
    }
}

/// A leader's append that may have to wait for the disk, or for the earlier appends to its partition.
package struct QueuedAppend {
    /// Fails the append if the leader epoch is another.
    let epoch: LeaderEpoch?
    let timeoutMs: Int32?
    let byteCount: Int
    /// Otherwise it shares a write with its neighbors of the same `epoch`.
    let isAlone: Bool
    /// Called once, when the outcomes of all earlier writes are known or the append is given up.
    let batches: () -> [OwnedBatch]
    /// Unless the result has a failure, each batch holds its own outcome. After a timeout or a change of leader,
    /// the batches may still reach the log.
    let completion: (Partition.Appended) -> Void
    /// Called while it waits, if an earlier append was given up.
    package var predecessorFailed: (() -> Void)?

    package init(
        in epoch: LeaderEpoch? = nil, timeoutMs: Int32?, byteCount: Int = 0, isAlone: Bool = false,
        batches: @escaping () -> [OwnedBatch], completion: @escaping (Partition.Appended) -> Void
    ) {
        (self.epoch, self.timeoutMs, self.byteCount, self.isAlone) = (epoch, timeoutMs, byteCount, isAlone)
        (self.batches, self.completion) = (batches, completion)
    }
}
