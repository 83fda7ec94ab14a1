import Authentication
import HashTreeCollections
package import Metadata
package import Vocabulary

/// How brokers reach each other, and which listeners' clients need that. Made of one image of the cluster.
package final class PeerRoutes {
    private let image: ClusterImage
    private let config: BrokerConfig
    private var endpoints = [BrokerID: BrokerEndpoint?]()
    /// A broker has only a few, and every request looks here.
    private var listeners: [(name: String, isShared: Bool)] = []

    package init(_ image: ClusterImage, _ config: BrokerConfig) {
        self.image = image
        self.config = config
    }

    /// Where another broker is reached: on `inter.broker.listener.name`, or else on its first plaintext listener with an address that no other
    /// broker has. Nil: there is none, and what is sent to any address of its own may arrive anywhere.
    package func endpoint(of id: BrokerID) -> BrokerEndpoint? {
        if let known = endpoints[id] { return known }
        let endpoint = image.brokers[id]?.endpoints.first { endpoint in
            let isPlaintext = endpoint.securityProtocol == 0 && config.security[endpoint.name].securityProtocol == .plaintext
            return (config.interBrokerListener.map { $0 == endpoint.name } ?? isPlaintext) && !isShared(endpoint, of: id)
        }
        endpoints[id] = .some(endpoint)
        return endpoint
    }

    package func address(of id: BrokerID) -> PeerAddress? { endpoint(of: id).map { PeerAddress(host: $0.host, port: $0.port) } }

    private func isShared(_ endpoint: BrokerEndpoint, of id: BrokerID) -> Bool {
        if id != config.nodeID, config.endpoints.contains(where: { $0.host == endpoint.host && $0.port == Int32(endpoint.port) }) { return true }
        return image.brokers.contains { other, broker in
            other != id && broker.endpoints.contains { $0.host == endpoint.host && $0.port == endpoint.port }
        }
    }

    /// Whether requests that come by a listener are passed on to the leader.
    package func forwards(_ listener: String) -> Bool {
        switch config.requestForwarding {
        case .always: true
        case .never: false
        case .auto: isShared(listener)
        }
    }

    package func forwards(for origin: RequestOrigin) -> Bool { origin.kind == .client && (origin.isHTTP || forwards(origin.listener)) }

    package enum Hop {
        /// The request stays here: this broker is the target, or the target is fenced.
        case none
        case to(BrokerID)
        /// The target has no address of its own.
        case unreachable(BrokerID)
    }

    package func hop(to id: BrokerID) -> Hop {
        guard id != config.nodeID, image.brokers[id]?.isFenced == false else { return .none }
        return address(of: id) == nil ? .unreachable(id) : .to(id)
    }

    package func hop(toLeaderOf topic: TopicID, _ index: Int32) -> Hop {
        image.partition(topic, index).map { hop(to: $0.leader) } ?? .none
    }

    /// Whether another broker advertises this broker's address on the listener.
    package func isShared(_ listener: String) -> Bool {
        if let known = listeners.firstIndex(where: { $0.name == listener }) { return listeners[known].isShared }
        let own = config.endpoint(of: listener)
        let isShared = image.brokers.contains { id, broker in
            guard id != config.nodeID, let own, let other = broker.endpoint(listener) else { return false }
            return other.host == own.host && Int32(other.port) == own.port
        }
        listeners.append((listener, isShared))
        return isShared
    }

    /// The brokers that this one cannot forward to or replicate from, although an address is shared or forwarding is on.
    package func unreachable() -> [BrokerID] {
        var needsRoutes = false
        for endpoint in config.endpoints where forwards(endpoint.listener) || isShared(endpoint.listener) { needsRoutes = true }
        guard needsRoutes else { return [] }
        return image.brokersByID.map(\.id).filter { $0 != config.nodeID && address(of: $0) == nil }
    }

    /// What is wrong, and what to do about it.
    package static func advice(_ brokers: String) -> String {
        "cannot forward requests to \(brokers): give each broker a listener with a unique advertised address"
            + " (inter.broker.listener.name)"
    }
}
