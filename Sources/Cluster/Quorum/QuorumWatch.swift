import BrokerRuntime
import Consensus
import MetadataLog
import Peers
import Vocabulary

/// Tells the operator when this broker has no quorum, and which peers it cannot reach. An ordinary election stays quiet.
struct QuorumWatch {
    private static let repeatMs: Int64 = 30_000

    private var hadQuorum: Bool = false
    private var hasWarned: Bool = false
    /// Set while there is no quorum.
    private(set) var nextWarning: Instant?

    mutating func advance(hasQuorum: Bool, _ replica: LogReplica, _ links: PeerLinks, turn: LoopTurn) {
        let timeoutMs = replica.settings.electionTimeoutMs
        if hasQuorum {
            if hasWarned { turn.log(.info, "The quorum is available.") }
            (hadQuorum, hasWarned, nextWarning) = (true, false, nil)
            return
        }
        let due = nextWarning ?? turn.now.instant.adding(milliseconds: timeoutMs * 3 / 2)
        nextWarning = due
        guard due <= turn.now.instant else { return }
        // The first dials may still be under way, so the second warning comes sooner.
        nextWarning = turn.now.instant.adding(milliseconds: hasWarned ? Self.repeatMs : Self.repeatMs / 6)
        hasWarned = true
        warn(replica, links, silenceMs: 2 * timeoutMs, turn: turn)
    }

    @_optimize(none)
    private func warn(_ replica: LogReplica, _ links: PeerLinks, silenceMs: Int64, turn: LoopTurn) {
        let voters = replica.voters.voters
        var fields = [("voters", voters.map { "\($0.key.id)" }.joined(separator: ","))]
        if case let missing = replica.raft.missingFounders, !missing.isEmpty {
            fields.append(("waiting.for", missing.map { "\($0.id)" }.joined(separator: ",")))
            fields.append(
                (
                    "reason",
                    "this voter's storage is empty, and a missing voter may hold the cluster's data; start every voter, "
                        + "and keep its storage. A new cluster begins only when all of them are empty"
                ))
        } else if replica.raft.isHeldUpByProvisionalVotes {
            fields.append(
                (
                    "reason",
                    "a voter has just restarted or may have lost data, so one more voter must start; "
                        + "if its data is known to be complete, start it with controller.quorum.trust.local.log=true"
                ))
        }
        turn.log(
            .warning,
            hadQuorum ? "Lost the quorum; metadata and leaders cannot change." : "Waiting for a quorum.",
            fields)
        for (address, reason) in links.unreachable(silenceMs: silenceMs) {
            let id =
                replica.settings.places.first { $0.host == address.host && $0.port == address.port }?.id
                ?? voters.first { $0.host == address.host && $0.port == address.port }?.key.id
            turn.log(
                .warning, "Cannot reach a voter.",
                [
                    ("broker.id", id.map { "\($0)" } ?? "unknown"),
                    ("peer", hostAndPort(address.host, address.port)), ("reason", reason),
                ])
        }
    }
}
