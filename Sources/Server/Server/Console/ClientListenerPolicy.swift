import Authentication
import BrokerRuntime
import Configuration
import Metadata
import Partitions
import Znodes

/// How the Kafka listeners authenticate clients. The HTTP port follows them, so that it is never a way around them.
struct ClientListenerPolicy: Sendable {
    private let broker: Broker
    private let listeners: [String]
    private let zookeeper: ZooKeeperSecurity

    init(_ broker: Broker, listeners: [String], zookeeper: ZooKeeperSecurity) {
        (self.broker, self.listeners, self.zookeeper) = (broker, listeners, zookeeper)
    }

    var refusesAnonymousZooKeeperClients: Bool {
        !zookeeper.requiredSchemes.isEmpty
            || authenticates(ZnodeProperties.listenerName, clientAuth: ["required"])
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
        return asksForCertificate(listener, clientAuth: modes)
    }

    /// No listener accepts a password or token without a client certificate.
    var requiresCertificateWithSASL: Bool {
        let sasl = listeners.filter { broker.config.security[$0].securityProtocol.usesSASL }
        return !sasl.isEmpty
            && sasl.allSatisfy {
                broker.config.security[$0].securityProtocol.usesTLS
                    && asksForCertificate($0, clientAuth: ["required"])
            }
    }

    private func asksForCertificate(_ listener: String, clientAuth modes: [String]) -> Bool {
        // As in Kafka, a SASL listener reads the setting only with its prefix.
        let inherits = !broker.config.security[listener].securityProtocol.usesSASL
        // The setting can change at run time.
        let current = ListenerWatcher.properties(of: broker.config, in: broker.topology.current().image)
        return [current, { broker.config.properties[$0] }].contains { property in
            let mode =
                property(TLSListenerSettings.prefix(of: listener) + "ssl.client.auth")
                ?? (inherits ? property("ssl.client.auth") : nil)
            return modes.contains(ConfigDefinition.trimmed(mode ?? "").lowercased())
        }
    }
}
