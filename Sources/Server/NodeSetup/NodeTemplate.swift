import Server

/// The choices from which a new node's `broker.properties` is written.
package struct NodeTemplate {
    package static let admin: String = "admin"
    package static let defaultHTTPPort: UInt16 = 8080

    package let layout: NodeLayout
    /// The first is advertised. The certificate has all.
    package let hosts: [String]
    /// Empty for all addresses.
    package var listenAddress: String = ""
    /// For clients. The quorum and replication use the next two.
    package var port: UInt16 = 9092
    package var httpPort: UInt16 = NodeTemplate.defaultHTTPPort
    package var rack: String?
    /// The operator's key and certificate.
    package var keyStore: String?
    package var overrides: [(name: String, value: String)] = []

    package init(_ layout: NodeLayout, hosts: [String]) { (self.layout, self.hosts) = (layout, hosts) }

    /// - Parameter peers: controller listeners.
    func text(nodeID: Int32, clusterID: String, peers: [String]) -> String {
        func listeners(at host: String) -> String {
            zip(["CLIENT", "CONTROLLER", "INTERNAL"], port...).map {
                Listener(name: $0, host: host, port: $1).description
            }
            .joined(separator: ",")
        }
        let identity: String = "\(layout.stateDirectory)/identity"
        let sections: [(title: String, properties: [(String, String?)])] = [
            (
                "This node. You may edit this file; 'needletail config check' validates it.",
                [
                    ("cluster.id", clusterID), ("node.id", "\(nodeID)"), ("broker.rack", rack),
                    ("node.identity.dir", identity), ("log.dirs", "\(layout.stateDirectory)/data"),
                ]
            ),
            (
                "Clients use CLIENT. Only the cluster's nodes can use CONTROLLER and INTERNAL.",
                [
                    ("listeners", listeners(at: listenAddress)),
                    ("advertised.listeners", listeners(at: hosts[0])),
                    ("http.listener", Listener(name: "", host: listenAddress, port: httpPort).address),
                    (
                        "listener.security.protocol.map",
                        "CLIENT:SASL_SSL,CONTROLLER:SSL,INTERNAL:SSL,HTTP:SSL"
                    ),
                    ("controller.listener.names", "CONTROLLER"), ("inter.broker.listener.name", "INTERNAL"),
                    (
                        "controller.quorum.bootstrap.servers",
                        peers.isEmpty ? nil : peers.joined(separator: ",")
                    ),
                ]
            ),
            (
                "Security. The nodes are the super user Node:broker.",
                [
                    ("ssl.keystore.location", keyStore ?? NodeIdentity.File.keyStore.path(in: identity)),
                    ("ssl.truststore.location", NodeIdentity.File.authority.path(in: identity)),
                    ("listener.name.controller.ssl.client.auth", "required"),
                    ("listener.name.internal.ssl.client.auth", "required"),
                    ("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256"),
                    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
                    ("super.users", "User:\(Self.admin)"),
                ]
            ),
            ("Healing and balancing. Keep this the same on every node.", [("balancer.mode", "full")]),
        ]
        let known = Set(sections.flatMap(\.properties).map(\.0))
        let further = overrides.filter { !known.contains($0.name) }.map { ($0.name, String?($0.value)) }
        return (sections + (further.isEmpty ? [] : [("From --property.", further)])).map {
            title, properties in
            let values: [(String, String)] = properties.compactMap { name, value in
                (overrides.last { $0.name == name }?.value ?? value).map { (name, $0) }
            }
            return "# \(title)\n" + PropertiesText.lines(values)
        }.joined(separator: "\n")
    }
}
