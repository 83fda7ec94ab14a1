import BrokerRuntime
import Metadata
import Vocabulary

/// Chooses the address and the security of a data loop's connections to other brokers.
struct PeerDialer {
    private let loop: LoopEnvironment
    private var dials: [UInt64: (broker: BrokerID, security: OutboundSecurity)] = [:]
    /// Brokers that have not accepted a secured connection, on a listener that allows plaintext.
    private var plaintextBrokers: Set<BrokerID> = []
    private var warning: RepeatedLine = RepeatedLine()

    init(loop: LoopEnvironment) { self.loop = loop }

    /// - Returns: false if the broker has no address of its own.
    mutating func dial(_ token: UInt64, to broker: BrokerID) -> Bool {
        guard let endpoint = loop.routes.endpoint(of: broker) else { return false }
        let security = OutboundSecurity(
            loop.broker.config.security, listener: endpoint.name,
            prefersPlaintext: plaintextBrokers.contains(broker))
        dials[token] = (broker, security)
        let dial = Dial(
            token: token, host: endpoint.host, port: endpoint.port, tlsListener: security.tlsListener)
        loop.turn.emit(.dial(dial))
        return true
    }

    mutating func connected(_ token: UInt64) -> OutboundSecurity {
        dials.removeValue(forKey: token)?.security ?? .plaintext
    }

    mutating func dialFailed(_ token: UInt64, reason: String) {
        guard let (broker, security) = dials.removeValue(forKey: token) else { return }
        failed(broker, security, reason: reason)
    }

    mutating func failed(_ broker: BrokerID, _ security: OutboundSecurity, reason: String) {
        if security.hasAlternative {
            if security.isFallback {
                plaintextBrokers.remove(broker)
            } else {
                plaintextBrokers.insert(broker)
            }
            return
        }
        let isSecured =
            security.tlsListener != nil || security.login != nil || loop.broker.config.authorizer != nil
        guard isSecured, let count = warning.occurred(at: loop.now) else { return }
        loop.turn.log(
            .warning, "Cannot connect to another broker.",
            [("broker.id", "\(broker)"), ("reason", reason), ("count", "\(count)")])
    }
}
