import BrokerRuntime
import Configuration
import CoreProperties
import MetadataLog
import Vocabulary
import Znodes

/// The quorum's and ZooKeeper's properties.
extension SettingsReader {
    /// - Parameter listener: where other replicas find this broker.
    mutating func quorum(of me: BrokerID, listensAt listener: Listener?) -> QuorumSettings {
        var quorum = QuorumSettings(self)
        if self[QuorumProperties.processRoles].isEmpty { add("process.roles", "no role is set; use broker, controller or broker,controller") }
        if quorum.mayVote, !quorum.hasBrokerRole, listener == nil {
            add(
                "process.roles",
                "a controller-only node needs a controller listener; set listeners=CONTROLLER://:9093 and "
                    + "controller.listener.names=CONTROLLER")
        }
        quorum.endpoint = listener.map { endpoint(of: me, $0) }
        quorum.places = places(of: me, listener)
        if quorum.brokerHeartbeatMs >= quorum.brokerSessionMs {
            add(
                "broker.heartbeat.interval.ms",
                "\(quorum.brokerHeartbeatMs) ms must be less than broker.session.timeout.ms "
                    + "(\(quorum.brokerSessionMs) ms), or the broker could be fenced between heartbeats")
        }
        if quorum.hasBrokerRole, !quorum.mayVote, quorum.places.isEmpty {
            add(
                "process.roles",
                "a broker without the controller role needs the quorum's address; set controller.quorum.bootstrap.servers"
            )
        }
        return quorum
    }

    /// A listener on all interfaces has no address of its own, so it is advertised as `controller.quorum.voters` lists it.
    private func endpoint(of me: BrokerID, _ listener: Listener) -> BrokerConfig.Endpoint {
        let voters = self[QuorumProperties.voters].compactMap(QuorumSettings.Place.init(voter:))
        let wildcards = ["", "0.0.0.0", "::"]
        // A sole voter often lists itself under an address that is of no use to other machines.
        let isLocal = { (host: String) in voters.count == 1 && (["localhost", "::1"].contains(host) || host.hasPrefix("127.")) }
        guard let listed = voters.first(where: { $0.id == me }), !wildcards.contains(listed.host), !isLocal(listed.host),
            wildcards.contains(listener.host), listener.port != 0
        else {
            return BrokerConfig.Endpoint(listener: listener.name, host: listener.host, port: Int32(listener.port))
        }
        return BrokerConfig.Endpoint(listener: listener.name, host: listed.host, port: Int32(listed.port))
    }

    /// The other members' places; `me` among several voters must be there for them too.
    private mutating func places(of me: BrokerID, _ listener: Listener?) -> [QuorumSettings.Place] {
        let voters = self[QuorumProperties.voters].compactMap { voter($0) }
        for (index, place) in voters.enumerated() {
            if voters[..<index].contains(where: { $0.id == place.id }) {
                add("controller.quorum.voters", "voter \(place.id!) is listed twice; remove the duplicate")
            }
        }
        var places = voters.filter { $0.id != me }
        // Such a node would wait for itself, and be formatted to join a quorum that does not exist.
        if voters.count == 1, let other = places.first, let listener,
            let address = Listener("CONTROLLER://\(hostAndPort(other.host, other.port))"), Self.isSame(address, listener)
        {
            add("controller.quorum.voters", "voter \(other.id!) has this node's address, but node.id is \(me); use one id for both")
        }
        if !places.isEmpty, places.count < voters.count, listener == nil {
            add(
                "controller.quorum.voters",
                "this broker (\(me)) is one of several voters but has no controller listener; add a listener like "
                    + "CONTROLLER://127.0.0.1:9093 and set controller.listener.names=CONTROLLER")
        }
        let servers = addresses(
            "controller.quorum.bootstrap.servers", listener: "CONTROLLER", like: "broker1.example.org:9093")
        for server in servers {
            if server.host.isEmpty || server.port == 0 {
                add("controller.quorum.bootstrap.servers", "'\(server.address)' needs a host and a port other than 0")
                continue
            }
            if let listener, Self.isSame(server, listener) { continue }
            if places.contains(where: { $0.host == server.host && $0.port == server.port }) { continue }
            places.append(QuorumSettings.Place(id: nil, host: server.host, port: server.port))
        }
        return places
    }

    /// `1@host:9093`
    private mutating func voter(_ text: String) -> QuorumSettings.Place? {
        let place = QuorumSettings.Place(voter: text)
        if place == nil { add("controller.quorum.voters", "'\(text)' is not id@host:port, like 1@127.0.0.1:9093") }
        return place
    }

    private static func isSame(_ a: Listener, _ b: Listener) -> Bool {
        let loopback = ["localhost", "127.0.0.1", "::1"]
        guard a.port == b.port else { return false }
        return a.host == b.host
            || (loopback.contains(a.host) && (b.host.isEmpty || loopback.contains(b.host)))
    }

    mutating func checkZooKeeper() {
        let settings = CoordinationSettings(self)
        if settings.sessionTimeoutMinMs > settings.sessionTimeoutMaxMs {
            add(
                "zookeeper.minSessionTimeout",
                "\(settings.sessionTimeoutMinMs) ms must not exceed zookeeper.maxSessionTimeout "
                    + "(\(settings.sessionTimeoutMaxMs) ms)")
        }
        checkCommands(ZnodeProperties.commands.name)
        checkSuperDigest(ZnodeProperties.superDigest.name)
    }

    private mutating func checkCommands(_ name: String) {
        let words = list(name)
        if words.contains("*") { return }
        for word in words where !ZnodeProperties.knownCommands.contains(word) {
            add(
                name,
                "'\(word)' is not a known four-letter command; choose from \(ZnodeProperties.knownCommands.sorted().joined(separator: ", "))"
            )
        }
    }

    /// The message does not show it.
    private mutating func checkSuperDigest(_ name: String) {
        guard let digest = text(name), !digest.isEmpty else { return }
        let parts = digest.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, parts[0] == "super", parts[1].utf8.count == 28, parts[1].hasSuffix("=") else {
            return add(name, "expected super:DIGEST, where DIGEST is the base64 SHA-1 of super:PASSWORD (28 characters)")
        }
    }
}
