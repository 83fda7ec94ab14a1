package import CommitLog
package import Metadata
package import Vocabulary

/// A follower's leader, and how far its log reaches.
package struct FollowerPosition: Equatable, Sendable {
    package let leader: BrokerID
    package let leaderEpoch: LeaderEpoch
    package var end: Offset
    package let durable: Offset
    /// See `FollowerReport.awaitsFsync`.
    package let awaitsFsync: Bool
    package let startOffset: Offset
    /// The leader epoch of the last record.
    package let lastEpoch: LeaderEpoch
    package let removals: RemovalHistory
    fileprivate let mayNeedCopy: Bool
    /// The log may lack older records that its leader has. As a leader, it would delete them on every replica.
    package let needsStartCheck: Bool

    /// No leader adds a replica to the ISR while it reports -1.
    package var reportedStart: Offset { needsStartCheck ? -1 : startOffset }

    /// A log that may have to be copied again names an offset that no leader has. The leader then does not count it as
    /// caught up, and responds with the end of their common history.
    package var fetchOffset: Offset { mayNeedCopy ? Offset(.max / 2) : end }
}

/// What a follower reports, and what it learns from its leader.
extension Partition {
    /// Nil unless the replica follows a leader.
    /// - Parameter replicated: from the leader's response.
    /// - Parameter loop: woken when more of the log is durable.
    package func position(replicated: Offset? = nil, waking loop: LoopID? = nil) -> FollowerPosition? {
        withReader { state, reader in
            if let replicated { state.leaderReplicatedOffset = replicated }
            guard state.followed != .none, let reader else { return nil }
            let history = reader.history
            if let loop { state.awaitOffset(history.endOffset, by: loop) }
            return FollowerPosition(
                leader: state.followed, leaderEpoch: state.leaderEpoch, end: history.endOffset,
                durable: state.durable.value, awaitsFsync: state.awaitsFsync(upTo: history.endOffset),
                startOffset: max(reader.startOffset, state.tier.leaderStart),
                lastEpoch: history.latestEpoch ?? .unknown, removals: history.removals,
                mayNeedCopy: state.membership.mayNeedCopy,
                needsStartCheck: !state.membership.hasBeenInSync
                    && state.tier.needsCheck(ofStart: reader.startOffset))
        }
    }

    /// The same for a stream's acknowledgement. Nil unless the replica follows the leader of `epoch`.
    package func report(in epoch: LeaderEpoch, replicated: Offset?, waking loop: LoopID) -> FollowerReport? {
        withReader { state, reader in
            guard state.isFollowing(epoch), let reader else { return nil }
            if let replicated { state.leaderReplicatedOffset = replicated }
            let (end, start) = (reader.endOffset, max(reader.startOffset, state.tier.leaderStart))
            state.awaitOffset(end, by: loop)
            var report = FollowerReport(end: end, durable: state.durable.value, start: start)
            report.awaitsFsync = state.awaitsFsync(upTo: end)
            return report
        }
    }

    package func follow(highWatermark: Offset, epoch: LeaderEpoch) -> LoopMask {
        withReader { state, reader in
            guard state.isFollowing(epoch), let end = reader?.endOffset else { return 0 }
            return state.follow(highWatermark: highWatermark, logEnd: end)
        }
    }

    /// Whether an election may have given up records of this log, and it has not been compared with the winner's since.
    package func mayHaveAbandonedRecords(in new: PartitionState) -> Bool {
        let election = max(new.uncleanEpoch ?? .unknown, new.unverifiedEpoch ?? .unknown)
        return withReader { state, reader in
            reader?.history.latestEpoch ?? election < election
                && (state.leaderEpoch < election || !state.membership.isInSync)
        }
    }

    /// Whether an election could rely on this log, although nothing has confirmed it since the broker started.
    package func isUnconfirmedCandidate(on broker: BrokerID, in image: ClusterImage) -> Bool {
        image.partitions[key]?.eligibleLeaders.contains(broker) == true
            && withState { !$0.membership.hasBeenInSync }
    }

    /// The evidence for an election. Nil unless this replica is a follower in `epoch`: before that its log can still grow.
    package func logReport(in epoch: LeaderEpoch) -> LogReport? {
        withReader { state, reader in
            guard state.isFollowing(epoch), let history = reader?.history else { return nil }
            var epochs: [LogReport.EpochEnd] = []
            var end = history.endOffset
            while epochs.count < LogReport.epochsMax, let last = history.epoch(at: end + -1) {
                epochs.append(LogReport.EpochEnd(epoch: last, end: end))
                guard let start = history.endOffset(of: LeaderEpoch(last.value - 1))?.offset else { break }
                end = start
            }
            return LogReport(
                partition: key, leaderEpoch: epoch,
                condition: state.membership.hasBeenInSync ? .verified : .restarted,
                end: history.endOffset, highWatermark: state.highWatermark, epochs: epochs)
        }
    }
}
