import Metadata
import Replicas
import Vocabulary

/// Judges an election by what really happened to the replicas, which the controller cannot see.
struct ElectionCheck {
    private let history: ElectionHistory
    private let state: PartitionState
    private let damage: [ModelReplica.Damage]

    init(_ history: ElectionHistory) {
        (self.history, state) = (history, history.state)
        damage = state.replicas.map { history[$0].damage }.filter { $0 != .none }
    }

    /// No disk has lost an acknowledged record, or with a minimum ISR of 2, one has and its broker notices.
    private var isWithinGuarantees: Bool {
        !history.hasLostRecords && (damage.isEmpty || history.inSyncMin == 2 && damage == [.noticed])
    }

    private func kept(by id: BrokerID) -> Int { history[id].log.shares(with: history.committed) }

    func fault(ofElecting next: PartitionState) -> String? {
        let kept: Int = kept(by: next.leader)
        guard kept < history.committed.count else { return nil }
        let isUnclean: Bool = next.uncleanEpoch == next.leaderEpoch
        let isReported: Bool = isUnclean || next.unverifiedEpoch == next.leaderEpoch
        if isWithinGuarantees, next.election.reason != .forced {
            return "no committed record is lost within the guarantees"
        }
        // After an earlier loss, a follower that has the other history refuses to truncate it, or saves it.
        if history.hasLostRecords { return nil }
        let better: [BrokerID] = history.running.filter { self.kept(by: $0) > kept }
        // Only a high watermark can expose a deposed leader's tail that has come back, or that has outlasted its successor's.
        let isUndecidable: Bool =
            history[next.leader].log.diverges(from: history.committed)
            && better.allSatisfy { history[$0].highWatermark <= kept }
        if !better.isEmpty, !isUndecidable {
            return "the winner has every committed record that a running replica has"
        }
        return isReported || damage.contains(.unnoticed)
            ? nil : "a loss that a broker has noticed is reported"
    }

    func fault(ofPlannedChangeTo next: BrokerID) -> String? {
        guard state.leader != .none, next != state.leader, isWithinGuarantees else { return nil }
        let log: ModelLog = history[state.leader].log
        return next != .none && history[next].log.shares(with: log) == log.count
            ? nil : "a planned change keeps the leader's whole log"
    }

    /// For a partition that has no leader after the wait.
    var needlessWait: String? {
        let hasCompleteMember: Bool = history.running.contains { id in
            let replica: ModelReplica = history[id]
            return (state.isr + state.eligibleLeaders).contains(id)
                && (replica.hasBeenInSync || !replica.loss.hadCachedWrites)
        }
        if hasCompleteMember { return "a complete replica that was in sync gets the partition a leader" }
        if isWithinGuarantees, history.running == state.replicas {
            return "a partition whose replicas all run has a leader"
        }
        return state.election.reason == .none ? "a lasting wait has a recorded reason" : nil
    }
}
