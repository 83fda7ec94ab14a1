import BrokerRuntime
import Consensus
import MetadataLog
import Quorum
package import Vocabulary

/// How long this broker may keep its ZooKeeper clients without a word from the leader.
///
/// The leader expires sessions, by what the brokers tell it (`tellHeard`). A broker that it cannot hear, cut off one way or both, or
/// stopped for a while, must not go on answering: its client would take its session for alive while the leader lets it expire. So
/// every answer rests on a report that the leader took up at most half of the session's timeout ago, and the client has the other
/// half to find a broker that is heard.
extension ZnodeServer {
    private func unheardMaxMs(_ timeoutMs: Int32) -> Int64 { min(Membership.unheardMaxMs, Int64(timeoutMs) / 2) }

    /// When the client is to be dropped, if the leader does not answer until then.
    private func vouchedUntil(_ client: ZooKeeperConnection) -> Instant {
        max(quorum.vouchedAt, client.askedForSessionAt).adding(
            milliseconds: unheardMaxMs(client.timeoutMs))
    }

    func isVouched(_ client: ZooKeeperConnection) -> Bool {
        client.isReadOnly || turn.now.instant < vouchedUntil(client)
    }

    /// Drops those who cannot be vouched for: they find a broker that can, or are read for here if they agree. And those who were read
    /// for, once a leader can be reached again.
    func keepClients() {
        leaderlessSince = quorum.hasLeader ? nil : leaderlessSince ?? turn.now.instant
        if hasReadOnly, !isCutOff { endReadOnly() }
        guard turn.now.instant >= vouchedForAll else { return }
        for client in waiting where !isVouched(client) {
            drop(client, quorum.isBehind ? "this broker does not keep up with the metadata log" : "the quorum leader is unreachable")
        }
    }

    /// Until then nobody has to be dropped, whoever is there.
    private var vouchedForAll: Instant {
        quorum.vouchedAt.adding(
            milliseconds: unheardMaxMs(Int32(clamping: settings.sessionTimeoutMinMs)))
    }

    /// The clients that wait for the leader.
    private var waiting: [ZooKeeperConnection] {
        clients.all.filter { client in
            if case .greeting = client.state { return false }
            return !client.isReadOnly && !client.connection.isClosing
        }
    }

    /// When clients are to be looked at.
    package var nextWake: Instant? {
        if clients.byConnection.isEmpty { return nil }
        let first = vouchedForAll
        return turn.now.instant < first ? first : waiting.map(vouchedUntil).filter { $0 > turn.now.instant }.min()
    }

    /// Clients which agree are read for.
    var isCutOff: Bool {
        if quorum.isUnheard { return true }
        guard !quorum.isLeaderKnown, let since = leaderlessSince else { return false }
        let patienceMs = min(Membership.unheardMaxMs, quorum.config.quorum.electionTimeoutMs)
        return turn.now.instant >= since.adding(milliseconds: patienceMs)
    }
}
