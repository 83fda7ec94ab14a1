import CommitLog
package import Vocabulary

/// Records that only the leader's own fsync keeps above the high watermark.
///
/// When the ISR is the leader alone, Kafka advances the high watermark before it acknowledges an acks=1 write,
/// and clients rely on that. Requests that depend on the high watermark therefore wait for this fsync. The end
/// offset is fixed when the request arrives, so later appends cannot prolong the wait.
package struct PendingFsync: Sendable {
    /// How long a request without a timeout of its own waits for a stalled disk.
    package static let waitMaxMs: Int32 = 3000

    package let partition: Partition
    private let end: Offset
    private let truncations: Int

    /// Fails if the high watermark has reached `offset` (by default the log end offset), or if an fsync would not
    /// be enough to reach it. `inSyncMin` is the topic's `min.insync.replicas`.
    package init?(
        of partition: Partition, inSyncMin: Int, upTo offset: Offset? = nil,
        currentEpoch: LeaderEpoch = .unknown
    ) {
        let pending: (end: Offset, truncations: Int)? = partition.withReader { state, reader in
            guard let logEnd = reader?.endOffset else { return nil }
            let end = offset ?? logEnd
            guard end <= logEnd, state.awaitsSync(upTo: end), state.inSyncCount == 1,
                state.requiredInSync(inSyncMin) <= 1,
                state.error(partition.id, epoch: currentEpoch) == nil
            else { return nil }
            return (end, state.truncations)
        }
        guard let pending else { return nil }
        self.partition = partition
        (end, truncations) = pending
    }

    /// False once the fsync has completed, leadership is lost or the partition is offline.
    /// - Parameter loop: registered for a wake-up under the same lock, so that it misses none.
    package func isPending(waking loop: LoopID? = nil) -> Bool {
        partition.withState { state in
            guard state.truncations == truncations, state.awaitsSync(upTo: end) else { return false }
            if let loop { state.awaitCommit(by: loop) }
            return true
        }
    }
}

extension ReplicaState {
    fileprivate func awaitsSync(upTo end: Offset) -> Bool {
        highWatermark < end && durable.value < end && isLeader
    }
}
