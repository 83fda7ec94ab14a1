import CommitLog
package import Partitions
import Records
package import Vocabulary

extension PartitionWriter {
    /// Appends a batch that this broker has built, with the guarantees of acks=all.
    /// - Parameter completion: receives the base offset, and the reason if the append or the commit failed.
    package func commit(
        _ bytes: [UInt8], to partition: Partition, in epoch: LeaderEpoch? = nil, timeoutMs: Int32,
        completion: @escaping (Offset, String?) -> Void
    ) {
        let batch = OwnedBatch(bytes)
        let queued = QueuedAppend(in: epoch, timeoutMs: timeoutMs) {
            [batch]
        } completion: { [unowned self] appended in
            guard appended.failure == nil, let end = batch.end else {
                return completion(-1, appended.failure?.message ?? "the log rejected the batch")
            }
            let waiter = BatchWaiter { [base = Offset(batch.item.header.baseOffset)] in completion(base, $0) }
            awaitCommit(of: appended, on: partition, upTo: end, waiter, tag: 0)
            setTimeout(of: waiter, milliseconds: timeoutMs)
            // The commit may have happened within the append.
            wakeThisLoop(for: partition)
        }
        append(queued, to: partition)
    }
}

private final class BatchWaiter: CommitWaiter {
    var commitWait: CommitWait = CommitWait()
    private var completion: ((String?) -> Void)?

    init(_ completion: @escaping (String?) -> Void) { self.completion = completion }

    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) { completion.take()?(message) }
    func commitWaitEnded() { completion.take()?(nil) }
}
