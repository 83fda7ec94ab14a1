import BrokerRuntime
import Metadata
import MetadataLog
import Vocabulary

/// Checks that a future voter's controller listener accepts connections. An observer only dials out, so a wrong address
/// or a firewall would stay unnoticed until the node has to lead.
final class EndpointChecks {
    private struct Check {
        let offer: VoterOffer
        let token: UInt64
        let began: Instant
        var isReachable: Bool?
    }

    /// Tells these tokens from those of the quorum's connections, and of `LostBrokers`.
    private static let mark: UInt64 = 1 << 62
    private static let timeoutMs: Int64 = 2000
    private static let lifetimeMs: Int64 = 10_000

    private let turn: LoopTurn
    private var checks: [BrokerID: Check] = [:]
    private var lastToken: UInt64 = EndpointChecks.mark
    private var warning: RepeatedLine = RepeatedLine()

    init(turn: LoopTurn) { self.turn = turn }

    /// Dials the endpoint, unless it has done so recently.
    /// - Returns: nil while the result is open.
    func isReachable(_ id: BrokerID, at offer: VoterOffer) -> Bool? {
        let now: Instant = turn.now.instant
        guard let check = checks[id], check.offer == offer,
            now.milliseconds(since: check.began) < Self.lifetimeMs
        else {
            lastToken += 1
            checks[id] = Check(offer: offer, token: lastToken, began: now)
            turn.emit(.dial(Dial(token: lastToken, host: offer.host, port: offer.port)))
            return nil
        }
        if now.milliseconds(since: check.began) >= Self.timeoutMs {
            _ = dialEnded(check.token, isConnected: false)
        }
        return checks[id]?.isReachable
    }

    /// - Returns: whether the dial was one of these.
    func dialEnded(_ token: UInt64, isConnected: Bool) -> Bool {
        guard token > Self.mark, token <= lastToken else { return false }
        guard let (id, check) = checks.first(where: { $1.token == token && $1.isReachable == nil }) else {
            return true
        }
        checks[id]?.isReachable = isConnected
        if !isConnected, warning.occurred(at: turn.now.instant) != nil {
            turn.log(
                .warning,
                "A node cannot become a voter, because its controller listener is unreachable. Check its listeners and the firewall.",
                [("node.id", "\(id)"), ("endpoint", hostAndPort(check.offer.host, check.offer.port))])
        }
        return true
    }
}
