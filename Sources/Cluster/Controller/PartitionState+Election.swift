import Metadata
import Vocabulary

/// What decides who leads a partition.
struct ElectionRules {
    /// Whether the replica at this broker, in this directory, can lead and be in sync.
    var isLive: (BrokerID, UUID128) -> Bool
    /// And its disk has room and is fast, and its broker is neither demoted nor in maintenance.
    var isWell: (BrokerID, UUID128) -> Bool
    /// Whether a leader there can go on: one in controlled shutdown can, until another takes over.
    var canStay: (BrokerID, UUID128) -> Bool
    /// `min.insync.replicas`.
    var inSyncMin: Int
    /// `unclean.leader.election.enable`.
    var allowsUnclean: Bool
    /// An operator goes on with nothing rather than wait for whoever may have something.
    var allowsEmptied = false
    /// A broker that came back without having stopped in order: what it held may be short (KIP-966).
    var restartedUnclean: BrokerID?
    /// `write.caching`.
    var cachesWrites = false
    var version = MetadataVersion.initial
    /// The result of comparing the replicas' logs.
    var winner: EvidenceElection.Winner?
}

extension PartitionState {
    /// Whether ElectLeaders has anything to do (KIP-460).
    func needsElection(unclean: Bool) -> Bool { unclean ? leader == .none : leader != replicas[0] }

    /// This partition with another ISR, its leader chosen anew when the old one cannot go on.
    ///
    /// Who leads, in this order (KIP-966):
    /// 1. the leader of now, if it is in the ISR and works
    /// 2. the first replica that is in the ISR and works, one with a disk that is well before others
    /// 3. the first eligible leader that works: nothing was committed without it
    /// 4. when no replica is known to be whole, the last leader: nobody can hold more than it did
    /// 5. where the topic allows it, any replica that works; one that has lost everything only if all have, or an operator says so
    ///
    /// From `MetadataVersion.verifiedStorage` on, `EvidenceElection` replaces steps 3 to 5 where there are logs to compare.
    ///
    /// Else nobody, until one of them returns. Brokers that leave an ISR smaller than `inSyncMin` stay eligible.
    func settled(isr target: [BrokerID], _ rules: ElectionRules) -> PartitionState {
        var moved = self
        moved.isr = replicas.filter(target.contains)
        moved.finishMove()
        // Who goes with a move is no loss to the ISR.
        return moved.isMoving == isMoving ? elected(isr: target, rules) : moved.elected(isr: moved.isr, rules)
    }

    private func elected(isr target: [BrokerID], _ rules: ElectionRules) -> PartitionState {
        var new = self
        let place = { (id: BrokerID) in directory(on: id) ?? ReplicaDirectory.lost }
        let isLive = { (id: BrokerID) in rules.isLive(id, place(id)) }
        let whole = replicas.filter { !leavesELR($0, rules) }
        new.isr = replicas.filter(target.contains)
        // Who was in sync until now is as good, when nobody is left who is.
        let eligible = new.isr.isEmpty ? leftover([], rules) : whole.filter(eligibleLeaders.contains)
        var isElected = false
        var isUnclean = false
        var isUnverified = false

        func elect(_ id: BrokerID, unclean: Bool) {
            if unclean, let place = replicas.firstIndex(of: id), !isLive(id) { new.directories[place] = ReplicaDirectory.unassigned }
            new.leader = id
            if !new.isr.contains(id) { new.isr = [id] }
            // A lone replica has nobody to learn more from.
            if unclean, replicas.count > 1 { new.recovery = .recovering }
            isElected = true
            isUnclean = unclean
        }
        let before = leader == .none ? lastKnownLeader : leader
        if leader != .none, new.isr.contains(leader), rules.canStay(leader, place(leader)) {
            // It goes on.
        } else if let next = new.isr.first(where: { rules.isWell($0, place($0)) }) ?? new.isr.first(where: isLive) {
            elect(next, unclean: false)
        } else if let winner = rules.winner {
            elect(winner.broker, unclean: winner.isUnclean)
            isUnverified = winner.isUnverified
        } else if needsEvidence(rules), replicas.contains(where: isLive) {
            new.leader = .none
            new.lastKnownLeader = before
        } else if let next = eligible.first(where: isLive) {
            elect(next, unclean: false)
        } else if new.isr.isEmpty, eligible.isEmpty, before != .none, isLive(before) {
            elect(before, unclean: true)
        } else if rules.allowsUnclean || Canary.electsAnyone.isChosen,
            let next = replicas.first(where: { isLive($0) && !isUnfilled($0) }) ?? emptied(rules) ?? replicas.first(where: isLive)
        {
            new.isr = []
            elect(next, unclean: true)
        } else {
            new.leader = .none
            new.lastKnownLeader = before
        }
        if new.leader != .none { new.lastKnownLeader = .none }
        if isElected || new.leader != leader { new.leaderEpoch = rules.winner?.raisedEpoch ?? LeaderEpoch(leaderEpoch.value + 1) }

        if isUnclean, replicas.count > 1, rules.version >= .verifiedStorage { new.uncleanEpoch = new.leaderEpoch }
        if isUnverified, rules.version >= .healthReports { new.unverifiedEpoch = new.leaderEpoch }
        if let limit = inSyncLimit.map({ max($0, Int32(new.isr.count)) }) { new.inSyncLimit = limit < replicas.count ? limit : nil }
        let isEnough = new.isr.count >= new.requiredInSync(rules.inSyncMin)
        new.eligibleLeaders = isEnough || isUnclean ? [] : leftover(new.isr, rules)
        if let winner = rules.winner { new.eligibleLeaders.removeAll(where: winner.incomplete.contains) }
        return new
    }

    /// An operator's unclean election does not wait for reports.
    private func needsEvidence(_ rules: ElectionRules) -> Bool {
        if Canary.electsWithoutEvidence.isChosen || Canary.electsAnyone.isChosen { return false }
        return rules.version >= .verifiedStorage && replicas.count > 1 && !rules.allowsEmptied
    }

    /// The first that works and has lost everything, if there is nobody to wait for.
    private func emptied(_ rules: ElectionRules) -> BrokerID? {
        // A sole replica is not re-created when its directory disappears, since the disk may only be unmounted.
        if replicas.count == 1, rules.allowsEmptied, rules.version >= .verifiedStorage {
            return replicas.first { rules.isLive($0, ReplicaDirectory.unassigned) }
        }
        let emptied = replicas.filter { directory(on: $0) == ReplicaDirectory.emptied && rules.isLive($0, ReplicaDirectory.unassigned) }
        return rules.allowsEmptied || emptied.count == replicas.count ? emptied.first : nil
    }

    /// A replica that reports `lostCache` stays instead. Elections then wait for it, since it may still have the most.
    private func leavesELR(_ id: BrokerID, _ rules: ElectionRules) -> Bool {
        id == rules.restartedUnclean && (rules.version < .cachingReports || replicas.count == 1)
    }

    /// Who is whole and not in `target`.
    private func leftover(_ target: [BrokerID], _ rules: ElectionRules) -> [BrokerID] {
        replicas.filter {
            !leavesELR($0, rules) && !target.contains($0)
                && (isr.contains($0) || eligibleLeaders.contains($0))
        }
    }
}
