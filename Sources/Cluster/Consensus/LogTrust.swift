package import Vocabulary

/// Whether a replica can be sure that it still has every entry and vote that it acknowledged.
///
/// One that cannot casts provisional votes. They count only where the election would also be valid without any
/// single voter, so one replica that lost its storage never decides an election.
package enum LogTrust: Equatable, Sendable {
    /// It has led, or caught up with a leader, since it started.
    case verified
    /// Nothing looks wrong, but a volume snapshot would not show. Votes are provisional until then.
    case restarted(until: Instant)
    /// Its storage is new, incomplete or older than the cluster knows it.
    case suspect
}

extension Raft {
    var votesProvisionally: Bool {
        if Canary.trustsRestoredVoter.isChosen { return false }
        switch trust {
        case .verified: return false
        case .restarted(let until): return now < until
        case .suspect: return true
        }
    }

    /// Whether winning an election would begin a new cluster, which needs the vote of every voter.
    ///
    /// New voters look like those that have lost their storage, and the one that is absent may hold the cluster. Only a
    /// voter with an empty log votes for an empty log (§5.4.1), so each vote confirms that there is nothing to lose.
    private var wouldFound: Bool { log.end.end == 0 && trust != .verified }

    /// The voters without which no new cluster begins, and to which there is no connection.
    package var missingFounders: [ReplicaKey] {
        guard wouldFound, isVoter else { return [] }
        return voters.keys.filter { $0 != me && !connectedReplicas.contains($0) }
    }

    /// Whether the votes, or pre-votes, win the election.
    var hasEnoughVotes: Bool {
        if wouldFound, !voters.keys.allSatisfy(votes.contains) { return false }
        let full = votes.filter { $0 == me ? !votesProvisionally : !provisionalVotes.contains($0) }
        if voters.isMajority(full) { return true }
        // Of two voters, each has every committed entry. A sole voter has no witness.
        let needed = max(2, min(voters.majority + 1, voters.voters.count))
        return votes.count(where: voters.contains) >= needed
    }

    /// Whether a bare majority is not enough for an election, as far as this replica knows.
    package var isHeldUpByProvisionalVotes: Bool {
        isVoter && votesProvisionally || votes.contains(where: provisionalVotes.contains)
    }

    /// The host has learned that the storage went back. A replica that has caught up since is not affected.
    package mutating func suspectStorage() { if trust != .verified { trust = .suspect } }

    package mutating func extendRestartWait(until end: Instant) {
        if case .restarted = trust { trust = .restarted(until: end) }
    }

    /// A leader's commit offset covers all earlier terms once it lies in the leader's own term (§8).
    mutating func noteLeaderCommit(_ end: Offset) {
        guard trust != .verified, allegiance.catchUpGoal == nil, end <= allegiance.verified,
            log.position(at: end)?.term == term
        else { return }
        allegiance.catchUpGoal = end
    }

    mutating func verifyIfCaughtUp() {
        guard trust != .verified, let leader, let goal = allegiance.catchUpGoal, durableEnd >= goal else {
            return
        }
        // It may have forgotten a vote in this term, and must not cast a second one.
        if hardState.votedFor == nil { hardState.votedFor = leader }
        trust = .verified
    }

    /// On the leader: the replica's log agrees at most up to `end`.
    mutating func noteLoss(_ i: Int, from end: Offset) {
        guard end < office.replicas[i].match else { return }
        office.replicas[i].match = end
        office.replicas[i].lossRound = office.round
    }

    /// Whether the replica's responses count.
    ///
    /// A voter that lost entries may also have forgotten a newer term, and would give a deposed leader a majority.
    /// So the others must first confirm the leader. Of two voters, neither is elected without the other.
    mutating func readmit(_ i: Int) -> Bool {
        guard let round = office.replicas[i].lossRound else { return true }
        if voters.contains(office.replicas[i].key), voters.voters.count > 2 {
            let witnesses = office.replicas.filter { $0.round > round && $0.lossRound == nil }.map(\.key)
            guard voters.isMajority(witnesses + [me]) else { return false }
        }
        office.replicas[i].lossRound = nil
        return true
    }
}
