import CommitLog
package import Partitions
import Records
package import Vocabulary

extension PartitionWriter {
    /// Appends a batch that this broker has built, with the guarantees of acks=all.
    /// - Parameter completion: receives the base offset, and the reason if the commit failed.
    /// - Returns: why the append failed. `completion` is then not called.
    package func commit(
        _ batch: consuming [UInt8], to partition: Partition, in epoch: LeaderEpoch? = nil, timeoutMs: Int32,
        completion: @escaping (Offset, String?) -> Void
    ) -> String? {
        batch.withUnsafeMutableBytes { bytes in
            guard let header = try? BatchHeader(bytes.bytes, at: 0) else {
                invariantFailed("a locally built batch has no valid header")
            }
            var items = [AppendItem(bytes: bytes, header: header, transaction: .known)]
            let appended = append(&items, to: partition, in: epoch, awaitsCommit: true)
            guard appended.failure == nil, case .appended(let base, _) = items[0].outcome else {
                return appended.failure?.message ?? "the log rejected the batch"
            }
            let waiter = BatchWaiter { completion(base, $0) }
            awaitCommit(
                of: appended, on: partition, upTo: base + Int64(header.lastOffsetDelta) + 1, waiter, tag: 0)
            setTimeout(of: waiter, milliseconds: timeoutMs)
            // The commit may have happened within the append.
            wakeThisLoop(for: partition)
            return nil
        }
    }
}

private final class BatchWaiter: CommitWaiter {
    var commitWait: CommitWait = CommitWait()
    private var completion: ((String?) -> Void)?

    init(_ completion: @escaping (String?) -> Void) { self.completion = completion }

    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) { completion.take()?(message) }
    func commitWaitEnded() { completion.take()?(nil) }
}
