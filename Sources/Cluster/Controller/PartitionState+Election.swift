import Metadata
import Vocabulary

extension PartitionState {
    /// Whether ElectLeaders has anything to do (KIP-460).
    func needsElection(unclean: Bool) -> Bool { unclean ? leader == .none : leader != replicas[0] }

    /// This partition with another ISR, and with a new leader if the old one cannot continue. That is the first of:
    /// 1. a live member of the ISR, a healthy one first
    /// 2. the winner of an `Election`, which may have to be awaited
    /// 3. if there are no logs to compare, the choice of `leaderWithoutReports`
    ///
    /// Replicas that leave an ISR smaller than `inSyncMin` enter the ELR (KIP-966).
    func settled(isr target: [BrokerID], _ rules: ElectionRules) -> PartitionState {
        var moved = self
        moved.isr = replicas.filter(target.contains)
        let inSync: [BrokerID] = moved.isr
        moved.finishMove(inSyncMin: rules.inSyncMin, former: isr)
        // A reassignment that removes a working leader ends with its handover.
        if rules.handsOver, canContinue(in: inSync, rules), !moved.replicas.contains(leader) {
            return elected(isr: inSync, rules).planned(leavingFor: moved.isr, rules)
        }
        // A replica that a reassignment removes does not enter the ELR.
        let new: PartitionState = (moved.isMoving == isMoving ? self : moved).elected(isr: moved.isr, rules)
        let isStopping: Bool = rules.handsOver && new.leader == leader && !new.isLive(leader, rules)
        return new.planned(leavingFor: isStopping ? new.isr : [], rules)
    }

    private func canContinue(in isr: [BrokerID], _ rules: ElectionRules) -> Bool {
        leader != .none && isr.contains(leader) && rules.canStay(leader, place(leader))
    }

    /// The first healthy one, or else the first live one.
    private func best(of ids: [BrokerID], _ rules: ElectionRules) -> BrokerID? {
        ids.first { rules.isWell($0, place($0)) } ?? ids.first { isLive($0, rules) }
    }

    /// Abandons a handover whose target cannot lead, unless the leader is unwell and another replica is well.
    /// - Parameter candidates: unless this is empty, the leader must hand over to one of them.
    private func planned(leavingFor candidates: [BrokerID], _ rules: ElectionRules) -> PartitionState {
        var new = self
        let isValid: Bool =
            (candidates.isEmpty ? isr : candidates).contains(nextLeader) && isLive(nextLeader, rules)
        if isValid { return new }
        let mustLeave: Bool = nextLeader != .none && !rules.isWell(leader, place(leader))
        new.nextLeader =
            best(of: candidates, rules) ?? isr.first { mustLeave && rules.isWell($0, place($0)) } ?? .none
        return new
    }

    /// Begins a planned leader change. The leader completes it once `id` has its whole log; see `Handover`.
    /// - Parameter id: in the ISR.
    func handingOver(to id: BrokerID, _ rules: ElectionRules) -> PartitionState {
        guard rules.handsOver, leader != .none else { return led(by: id) }
        var new = self
        new.nextLeader = id
        return new
    }

    /// A leader that is shutting down leaves the ISR.
    func completingHandover(_ rules: ElectionRules) -> PartitionState {
        invariant(
            isr.contains(nextLeader) && nextLeader != leader,
            "\(leader) hands over to \(nextLeader), with ISR \(isr)")
        return led(by: nextLeader).settled(isr: isr.filter { $0 != leader || isLive($0, rules) }, rules)
    }

    /// Changes the leader at once, which can lose records that were acknowledged with acks=1.
    /// - Parameter id: in the ISR.
    func led(by id: BrokerID) -> PartitionState {
        var new = self
        (new.leader, new.nextLeader, new.election) = (id, .none, ElectionStatus())
        new.leaderEpoch = LeaderEpoch(leaderEpoch.value + 1)
        return new
    }

    private func elected(isr target: [BrokerID], _ rules: ElectionRules) -> PartitionState {
        var new = self
        new.isr = target
        var winner: Election.Winner?
        if !canContinue(in: target, rules) {
            winner = replacement(isr: target, rules)
            new.changeLeader(to: winner, rules)
        }
        if new.leader != .none { new.lastKnownLeader = .none }
        if let limit = inSyncLimit.map({ max($0, Int32(new.isr.count)) }) {
            new.inSyncLimit = limit < replicas.count ? limit : nil
        }
        if new.inSyncLimit == nil,
            hasFilledCopy || adding.contains(where: { isr.contains($0) || new.isr.contains($0) })
        {
            new.inSyncLimit = .max
        }
        let needsELR: Bool = new.isr.count < new.requiredInSync(rules.inSyncMin) && winner?.isUnclean != true
        new.eligibleLeaders = needsELR ? members(except: new.isr + (winner?.incomplete ?? []), rules) : []
        return new
    }

    private mutating func changeLeader(to winner: Election.Winner?, _ rules: ElectionRules) {
        if winner != nil || leader != .none {
            leaderEpoch = winner?.raisedEpoch ?? LeaderEpoch(leaderEpoch.value + 1)
        }
        (lastKnownLeader, leader) = (lastLeader, winner?.broker ?? .none)
        nextLeader = .none
        // A wait is recorded again with the next report.
        election = ElectionStatus(winner?.reason ?? .none)
        guard let winner else { return }
        if winner.isUnclean || !isr.contains(leader) { isr = [leader] }
        if winner.isUnverified { unverifiedEpoch = leaderEpoch }
        guard winner.isUnclean else { return }
        if !isLive(leader, rules), let index = replicas.firstIndex(of: leader) {
            directories[index] = ReplicaDirectory.unassigned
        }
        // A sole replica has no follower that could know more.
        guard replicas.count > 1 else { return }
        recovery = .recovering
        uncleanEpoch = leaderEpoch
    }

    private func replacement(isr: [BrokerID], _ rules: ElectionRules) -> Election.Winner? {
        if let next = best(of: isr, rules) { return Election.Winner(broker: next) }
        if let winner = rules.winner { return winner }
        let comparesLogs: Bool =
            replicas.count > 1 && !rules.isForced
            && !Canary.electsWithoutEvidence.isChosen && !Canary.electsAnyone.isChosen
        return comparesLogs && replicas.contains { isLive($0, rules) }
            ? nil : leaderWithoutReports(isr: isr, rules)
    }

    /// Kafka's rules (KIP-966): for a sole replica, and for an operator who does not wait.
    private func leaderWithoutReports(isr: [BrokerID], _ rules: ElectionRules) -> Election.Winner? {
        let eligible: [BrokerID] = members(except: [], rules).filter {
            isr.isEmpty || eligibleLeaders.contains($0)
        }
        if let next = eligible.first(where: { isLive($0, rules) }) { return Election.Winner(broker: next) }
        // No replica can hold more than the last leader did.
        if isr.isEmpty, eligible.isEmpty, lastLeader != .none, isLive(lastLeader, rules) {
            return Election.Winner(broker: lastLeader, isUnclean: true)
        }
        guard rules.allowsUnclean || Canary.electsAnyone.isChosen else { return nil }
        let live: [BrokerID] = replicas.filter { isLive($0, rules) }
        return (live.first { !mayBePartialCopy($0) } ?? emptied(rules) ?? live.first).map {
            Election.Winner(broker: $0, reason: rules.isForced ? .forced : .uncleanEnabled, isUnclean: true)
        }
    }

    /// The first running replica that has lost everything, if no other is worth waiting for.
    private func emptied(_ rules: ElectionRules) -> BrokerID? {
        let running: [BrokerID] = replicas.filter { rules.isLive($0, ReplicaDirectory.unassigned) }
        // A sole replica is not re-created when its directory disappears, since the disk may only be unmounted.
        if replicas.count == 1, rules.isForced { return running.first }
        let emptied: [BrokerID] = running.filter { place($0) == ReplicaDirectory.emptied }
        return rules.isForced || emptied.count == replicas.count ? emptied.first : nil
    }

    /// The replicas that have acknowledged every committed record. One that crashed with write caching is left out only
    /// if it is the sole replica. Otherwise elections wait for it, since it may still have the most.
    private func members(except excluded: [BrokerID], _ rules: ElectionRules) -> [BrokerID] {
        let suspect: BrokerID? = replicas.count == 1 ? rules.restartedUnclean : nil
        return replicas.filter {
            $0 != suspect && !excluded.contains($0) && (isr.contains($0) || eligibleLeaders.contains($0))
        }
    }

    private var lastLeader: BrokerID { leader == .none ? lastKnownLeader : leader }
    private func place(_ id: BrokerID) -> UUID128 { directory(on: id) ?? ReplicaDirectory.lost }
    private func isLive(_ id: BrokerID, _ rules: ElectionRules) -> Bool { rules.isLive(id, place(id)) }
}
