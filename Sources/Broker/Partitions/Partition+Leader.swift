package import CommitLog
package import Metadata
package import Vocabulary

/// `proposal` is for the controller. `isDueAgain`: the same call may have another result later.
package typealias ISRUpdate = (proposal: PartitionProposal?, isDueAgain: Bool, wake: LoopMask)

/// How a leader tracks its followers.
extension Partition {
    /// Sent with each fetch response, so that replicas agree on the removal of tombstones and transaction markers.
    package struct RemovalNotice: Equatable, Sendable {
        package let mark: RemovalHistory.Mark
        /// Every assigned replica has the records below this offset.
        package let replicated: Offset
    }

    /// A running follower that has copied nothing for this long counts as absent.
    private static let stalledCopyMs: Int64 = 600_000

    /// How many records the slowest follower lacks.
    package var replicaLag: Int64 { withState { $0.leader?.lagMax ?? 0 } }

    package var isrPositions: ISRPositions? {
        withState { $0.isLed ? $0.leader?.positions(in: $0.leaderEpoch) : nil }
    }

    package func isFollower(_ id: BrokerID) -> Bool { withState { $0.leader?.isFollower(id) ?? false } }

    /// Whether no electable replica has records below `start`. Nil unless this broker leads.
    package func haveAllDeleted(below start: Offset) -> Bool? {
        withState { $0.leader?.haveAllDeleted(below: start) }
    }

    /// The report counts only in the current leader epoch, and only if the follower's log has not diverged.
    package func followerFetched(
        _ report: FollowerReport, of follower: BrokerID, currentEpoch: LeaderEpoch,
        lastFetchedEpoch: LeaderEpoch, at now: Instant
    ) -> ISRUpdate {
        withReader { state, reader in
            let epoch = state.leaderEpoch
            // The follower may have newer metadata. If ours arrives before the read, it gets no error and does not report again.
            if currentEpoch > epoch || currentEpoch == epoch && state.leader?.isFollower(follower) != true {
                return (nil, true, 0)
            }
            guard state.error(id, epoch: currentEpoch) == nil, let reader,
                case .same = Self.agreement(of: reader, epoch, with: lastFetchedEpoch, upTo: report.end)
            else { return (nil, false, 0) }
            let (proposal, wake) = state.step(.reported(by: follower, report, at: now), proposingFor: key)
            // A fenced follower may be about to leave the ISR, and does not name an idle partition again when it is unfenced.
            return (proposal, state.leader?.isJoining(follower) == true || !report.isBrokerActive, wake)
        }
    }

    package func commitsWait(for follower: BrokerID) -> Bool {
        withState { $0.leader?.waits(for: follower) == true }
    }

    /// Applies `replica.lag.time.max.ms`.
    package func lookForLaggards(at now: Instant, lagMaxMs: Int64, fenced: [BrokerID] = []) -> ISRUpdate {
        withState { state in
            if !fenced.isEmpty { _ = state.step(.fenced(fenced)) }
            guard state.leader?.isUnsettled == true else { return (nil, false, 0) }
            if state.isSuspended { return (nil, true, 0) }
            let (proposal, wake) = state.step(.looked(at: now, lagMaxMs: lagMaxMs), proposingFor: key)
            return (proposal, true, wake)
        }
    }

    /// Proposes to remove the followers that have stalled in `epoch`, and to add those whose probation is over.
    /// Unless `isDueAgain`, the next append lists the partition in `awaitingCommit`.
    package func checkISR(stalled: [BrokerID], in epoch: LeaderEpoch?, at now: Instant) -> ISRUpdate {
        withState { state in
            // A handover has its own limit on a stall.
            let current = epoch == state.leaderEpoch && !state.blocks.contains(.handover) ? stalled : []
            let (proposal, wake) = state.step(.checked(at: now, stalled: current), proposingFor: key)
            return (proposal, state.renewWatch(), wake)
        }
    }

    /// Sets the followers that the controller keeps out of the ISR, and has the ISR checked.
    package func setExcludedFollowers(_ ids: [BrokerID]) {
        let needsWatch = withState { state in
            _ = state.step(.excluded(ids))
            return state.leader?.isUnsettled == true && state.beginWatch()
        }
        if needsWatch { disk.awaitingCommit.add(self) }
    }

    package func proposalRefused(_ proposal: PartitionProposal, at now: Instant) -> LoopMask {
        withState { $0.refused(proposal, at: now) }
    }

    /// Has `loop` woken by the next append, and by the next commit if consumers read from its follower.
    /// - Returns: the log end offset, or nil unless this broker leads.
    package func awaitGrowth(by loop: LoopID, isReadFrom: Bool) -> Offset? {
        withReader { state, reader in
            guard state.isLeader else { return nil }
            state.awaitAppend(by: loop, orCommit: isReadFrom)
            return reader?.endOffset
        }
    }

    package func removalLimit(fenced: Set<BrokerID>, absenceMaxMs: Int64, now: Instant) -> RemovalLimit {
        withReader { state, reader in
            guard let leader = state.leader, let removed = reader?.removalMark.offset else {
                return RemovalLimit(replicated: state.leaderReplicatedOffset, absenceMaxMs: absenceMaxMs)
            }
            let copied = leader.replicatedOffset(removed: removed) { id, progressedAt in
                !fenced.contains(id)
                    && progressedAt.map { now < $0.adding(milliseconds: Self.stalledCopyMs) } ?? false
            }
            let replicated = leader.replicatedOffset(removed: removed)
            return RemovalLimit(replicated: replicated, copied: copied, absenceMaxMs: absenceMaxMs)
        }
    }
}
