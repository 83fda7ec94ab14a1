import Metadata
import Vocabulary

/// How far a replica can trust its log, given its time in the ISR and the elections that it missed.
struct ISRMembership: Sendable {
    private(set) var isInSync: Bool = false
    /// This process has seen the replica in the ISR.
    private(set) var hasBeenInSync: Bool = false
    /// The log is compacted, and older than the latest unclean election. Either it or the leader's may lack records
    /// that were superseded only by lost ones, so the follower must compare their ends before it fetches.
    private(set) var mayNeedCopy: Bool = false
    /// The leader epoch of the latest unclean election.
    private(set) var uncleanEpoch: LeaderEpoch?
    /// The leader epoch of the latest election that could not rule out a rolled-back disk.
    private(set) var unverifiedEpoch: LeaderEpoch?

    mutating func update(
        to state: PartitionState, on broker: BrokerID, log: ReplicaState.LogSummary, hasRemoteLog: Bool
    ) {
        isInSync = state.isr.contains(broker)
        if isInSync { hasBeenInSync = true }
        if let epoch = state.uncleanEpoch, epoch != uncleanEpoch {
            mayNeedCopy = log.isCompacted && log.start < log.end && log.lastEpoch ?? .unknown < epoch
            // An emptied log has no epoch that could show whether the leader has used its offsets again.
            if log.end > 0, log.start == log.end, log.lastEpoch == nil, !hasRemoteLog { mayNeedCopy = true }
        }
        // It has been in the ISR since that election.
        if isInSync || state.eligibleLeaders.contains(broker) { mayNeedCopy = false }
        (uncleanEpoch, unverifiedEpoch) = (state.uncleanEpoch, state.unverifiedEpoch)
    }

    mutating func matchedLeader() { mayNeedCopy = false }

    /// - Returns: false while the replica could be elected without a look at its log. It lags, so it will leave the ISR.
    mutating func giveUpLog() -> Bool {
        if !isInSync { hasBeenInSync = false }
        return !isInSync
    }
}
