package import Vocabulary

/// Why a message changed nothing.
package enum Doubt: Hashable, Sendable {
    /// There cannot have been so many elections; see `LeaderEpoch.highest(by:)`.
    case implausibleTerm
    /// None of the voters that are known here sent it, and those are not missed yet.
    case stranger
}

extension LeaderEpoch {
    /// The highest term that elections can have led to by then: a million, and one more for each second since 2026 began.
    ///
    /// The last term is `Int32.max`, and a quorum that has reached it never has a leader again. So no message may
    /// lead there, nor may many of them. A limit to how far one message may lead would not do: whoever was away for
    /// years has to go as far as the others are. Real terms stay far below this one, since no quorum elects a leader
    /// every second for years; and wherever a forged message has driven them, there is a next one within a second.
    package static func highest(by now: Timestamp) -> LeaderEpoch {
        let seconds = max(0, now.milliseconds - startOf2026) / 1000
        return LeaderEpoch(Int32(clamping: Int64(electionsBefore2026.value) + seconds))
    }

    private static let startOf2026: Int64 = 1_767_225_600_000
    /// More than any quorum had by 2026.
    package static let electionsBefore2026: LeaderEpoch = 1_000_000
}

/// Whose words count.
///
/// Whoever reaches a replica can say anything. So it votes for, follows and believes the terms of the voters it
/// knows. It may not know all of them: the entry that makes another a voter can still be on its way here, and that
/// one may need this replica's vote to be elected (thesis §4.2.2). That is why strangers are heard as well, by a
/// voter that has missed a leader for long, and by a replica without a vote, which has nothing to give away.
extension Raft {
    /// Why this message is to change nothing; nil when it may.
    func doubt(_ message: RaftMessage, from sender: ReplicaKey) -> Doubt? {
        if message.term > termMax { return .implausibleTerm }
        if sender == leader || isKnownVoter(sender) { return nil }
        switch message.body {
        case .preVoteRequest, .preVoteResponse(isGranted: true): return nil
        case .preVoteResponse, .voteResponse, .appendResponse, .snapshotResponse:
            return message.term > term ? .stranger : nil
        case .voteRequest, .append, .snapshotChunk, .timeoutNow: return hearsStrangers ? nil : .stranger
        }
    }

    /// Whether this append would be taken for the current leader's.
    package func wouldFollow(_ sender: ReplicaKey, _ message: RaftMessage) -> Bool {
        guard doubt(message, from: sender) == nil else { return false }
        return message.term > term || message.term == term && leader ?? sender == sender
    }

    /// It votes, or did while our log held the entry that says so: its removal need not be committed.
    func isKnownVoter(_ key: ReplicaKey) -> Bool { voterSets.contains { $0.voters.contains(key) } }

    var hearsStrangers: Bool {
        if hasLiveLeader { return false }
        return !isVoter || now >= ledUntil.adding(milliseconds: 3 * config.electionTimeoutMs)
    }
}
