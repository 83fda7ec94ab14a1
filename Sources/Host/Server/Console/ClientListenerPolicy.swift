import Authentication
import Loops
import Metadata
import Partitions

/// How the Kafka listeners authenticate clients. The HTTP port follows them, so that it is never a way around them.
struct ClientListenerPolicy: Sendable {
    private let broker: Broker
    private let listeners: [String]

    init(_ broker: Broker, listeners: [String]) {
        self.broker = broker
        self.listeners = listeners
    }

    /// There is an authorizer, or some listener asks for credentials.
    var identifiesClients: Bool {
        broker.config.authorizer != nil
            || listeners.contains { authenticates($0, clientAuth: ["required", "requested"]) }
    }

    var refusesAnonymousClients: Bool {
        listeners.allSatisfy {
            !broker.config.security[$0].allowsPlaintext && authenticates($0, clientAuth: ["required"])
        }
    }

    func authenticates(_ listener: String, clientAuth modes: [String]) -> Bool {
        let securityProtocol = broker.config.security[listener].securityProtocol
        if securityProtocol.usesSASL || !securityProtocol.usesTLS { return securityProtocol.usesSASL }
        // The setting can change at run time.
        let current = ListenerWatcher.properties(of: broker.config, in: broker.topology.current().image)
        return [current, { broker.config.properties[$0] }].contains { property in
            let mode =
                property(TLSListenerSettings.prefix(of: listener) + "ssl.client.auth")
                ?? property("ssl.client.auth")
            return modes.contains(ConfigDefinition.trimmed(mode ?? "").lowercased())
        }
    }
}
