import CommitLog
package import Metadata
package import Vocabulary

/// One replica's view of a running handover.
package struct HandoverProgress: Equatable, Sendable {
    /// The log end of the replica that is copying: the successor, or this follower.
    package var position: Int64 = 0
    /// That replica has all that it can get.
    package var isSafe: Bool = false
    /// The leader has acks=all writes that another moment could complete.
    package var awaitsFollowers: Bool = false
    /// The leader has acknowledged records without a commit, and its successor lacks some.
    package var risksRecords: Bool = false
}

extension PartitionState {
    /// Whether the replica can be the next leader.
    package func mayElect(_ id: BrokerID) -> Bool {
        isr.contains(id) || leader == .none && eligibleLeaders.contains(id)
    }
}

extension Partition {
    /// Whether a write should wait, because the replica is about to switch its directory or its role.
    package var isPausingWrites: Bool {
        withState {
            $0.isClosedForMove || $0.handover.phase != .idle && $0.handover.phase != .stopped && !$0.isOffline
        }
    }

    /// Whether the metadata names this broker as the leader, but the replica has not been told yet.
    package func isAboutToLead(on broker: BrokerID, in image: ClusterImage) -> Bool {
        guard let state = image.partitions[key], state.leader == broker else { return false }
        return withState { $0.leaderEpoch < state.leaderEpoch && !$0.isOffline }
    }

    /// The log has been released to a move between directories.
    package var isReleasedForMove: Bool { withState { $0.isClosedForMove && $0.isOffline } }

    /// - Returns: false if the handover of this leader epoch has already ended.
    package func beginHandover() -> Bool {
        withState { state in
            if state.handover.phase == .ended { return false }
            state.handover.phase = .running
            return true
        }
    }

    /// Writes stay paused until `become`.
    package func endHandover() { withState { $0.handover.phase = .ended } }

    /// Lets a new leader take writes, if its followers have fetched from it.
    /// - Returns: false if it is still starting.
    package func finishStart(force: Bool) -> Bool {
        withState { state in
            guard state.handover.phase == .starting else { return true }
            guard force || state.leader?.hasHeardFromISR != false else { return false }
            state.handover.phase = .idle
            return true
        }
    }

    /// Whether this replica does not lead in `epoch` yet, or an in-sync follower has not fetched from it.
    package func awaitsFirstFetch(in epoch: LeaderEpoch) -> Bool {
        withState { !$0.isOffline && ($0.leaderEpoch < epoch || $0.leader?.hasHeardFromISR == false) }
    }

    /// Ends the writes to a leader whose followers can be elected after it.
    /// - Returns: how many acknowledged records they lack in all. A write in progress counts as one.
    package func stopWrites(running: [BrokerID]) -> Int64 {
        let hasFollowers: Bool = withState { state in
            guard state.prepareShutdown(running: running) else { return false }
            if state.handover.phase == .idle || state.handover.phase == .starting {
                state.handover.phase = .stopped
            }
            return true
        }
        guard hasFollowers else { return 0 }
        let writes: Int64 = tryFiles { _ in true } == nil ? 1 : 0
        return writes + withState { $0.leader?.lagOfSuccessors(running: running) ?? 0 }
    }

    /// Whether the election of another replica could lose records that were acknowledged with acks=1.
    package var risksAcknowledgedRecords: Bool { withState { $0.leader?.risksAcknowledged == true } }

    /// - Parameter next: the state that ends the leader epoch.
    package func handoverProgress(to next: PartitionState) -> HandoverProgress {
        // A write that began before the handover can still extend the log.
        let isWriting: Bool = tryFiles { _ in true } == nil
        return withReader { state, reader in
            guard state.handover.phase == .running, let end = reader?.endOffset else {
                return HandoverProgress(isSafe: true)
            }
            guard var progress = state.leader?.handoverProgress(to: next) else {
                return HandoverProgress(position: end.value, isSafe: state.handover.isReleased)
            }
            if isWriting { progress.isSafe = false }
            return progress
        }
    }

    /// The leader has responded to a fetch with an error.
    package func leaderRefusedFetch(in epoch: LeaderEpoch) {
        withState { if $0.isFollowing(epoch) { $0.handover.leaderRefused() } }
    }
}
