import Configuration
import Metadata

/// The variables of Debezium's Kafka image. Their names have no prefix and may be meant for another program, so they
/// only supply properties that are not set otherwise.
struct DebeziumVariables {
    private static let roles: [String: String] = [
        "combined": "broker,controller", "broker": "broker", "controller": "controller",
    ]
    private static let distinctive: [String] = [
        "NODE_ID", "BROKER_ID", "ZOOKEEPER_CONNECT", "ADVERTISED_HOST_NAME", "CREATE_TOPICS",
    ]

    private let values: [String: String]

    /// Fails if the container is not configured for that image.
    init?(_ all: [String: String], _ properties: Properties) {
        let values = all.mapValues(Properties.unquoted).filter { !$0.value.isEmpty }
        let hasMode = properties["process.roles"] != nil || properties["zookeeper.connect"] != nil
        if hasMode, Self.nodeID(in: properties) != nil { return nil }
        guard
            Self.roles[values["NODE_ROLE"] ?? ""] != nil
                || Self.distinctive.contains(where: { values[$0] != nil })
        else { return nil }
        self.values = values
    }

    /// The possible mount points, each with the log directory to use there.
    func volumes(_ properties: Properties) -> [(String, String)] {
        let data = values["KAFKA_DATA"] ?? "/kafka/data"
        let directory = "\(data)/\(Self.nodeID(in: properties) ?? "1")"
        return [data, directory, "/kafka"].filter { directory.hasPrefix($0) }.map { ($0, directory) }
    }

    func apply(to properties: inout Properties) {
        for name in ["NODE_ID", "BROKER_ID"] where Self.nodeID(in: properties) == nil {
            if let id = values[name] { properties.set("node.id", id, place: name) }
        }
        if let connect = values["ZOOKEEPER_CONNECT"], values["CLUSTER_ID"] == nil {
            properties.setDefault("zookeeper.connect", connect, place: "ZOOKEEPER_CONNECT")
            properties.setDefault("offsets.topic.replication.factor", "1")
        } else if properties["zookeeper.connect"] == nil {
            let roles = Self.roles[values["NODE_ROLE"] ?? ""] ?? "broker,controller"
            properties.setDefault("process.roles", roles, place: "NODE_ROLE")
        }
        setListeners(&properties)
        dropOwnBootstrapServer(&properties)
        var variables = EnvironmentVariables(values)
        let topics = TopicVariables.read("CREATE_TOPICS", &variables, &properties)
        if properties.initialTopics.isEmpty { properties.initialTopics = topics }
    }

    private static func nodeID(in properties: Properties) -> String? {
        properties["node.id"] ?? properties["broker.id"]
    }

    private func setListeners(_ properties: inout Properties) {
        let roles = ConfigDefinition.list(properties["process.roles"] ?? "broker")
        let host = properties["host.name"] ?? values["HOST_NAME"] ?? ""
        // Other listeners are derived from the advertised ones.
        let advertised = properties.advertisedListeners
        if advertised.allSatisfy({ ["PLAINTEXT", "CONTROLLER"].contains($0.name) }) {
            let listeners: [String: String] = [
                "broker": Self.listener("PLAINTEXT", host, properties["port"] ?? values["PORT"] ?? "9092"),
                "controller": Self.listener("CONTROLLER", host, values["CONTROLLER_PORT"] ?? "9093"),
            ]
            properties.setDefault(
                "listeners", roles.compactMap { listeners[$0] }.joined(separator: ","),
                place: "HOST_NAME and PORT")
        }
        let all = DeclaredListeners(properties).all
        if let roles = properties["process.roles"],
            roles == "broker" || all.contains(where: { $0.name == "CONTROLLER" })
        {
            properties.setDefault("controller.listener.names", "CONTROLLER")
        }
        let clients = all.filter { $0.name != "CONTROLLER" }
        guard roles.contains("broker"), clients.count == 1, advertised.isEmpty else { return }
        let bound = ["0.0.0.0", "::", ""].contains(clients[0].host) ? host : clients[0].host
        let name = properties["advertised.host.name"] ?? values["ADVERTISED_HOST_NAME"] ?? bound
        let port = properties["advertised.port"] ?? values["ADVERTISED_PORT"] ?? "\(clients[0].port)"
        properties.setDefault(
            "advertised.listeners", Self.listener(clients[0].name, name, port),
            place: "ADVERTISED_HOST_NAME and ADVERTISED_PORT")
        for used in ["host.name", "port", "advertised.host.name", "advertised.port"] {
            properties.remove(used)
        }
    }

    /// The image formats a node as a quorum of its own. That is safe only if the node names no other.
    private func dropOwnBootstrapServer(_ properties: inout Properties) {
        let name = "controller.quorum.bootstrap.servers"
        let all = DeclaredListeners(properties).all
        guard let own = all.first(where: { $0.name == "CONTROLLER" }) else { return }
        let hosts =
            (all + properties.advertisedListeners).map(\.host) + ["localhost", values["HOSTNAME"] ?? ""]
        if hosts.contains(where: { properties[name] == "\($0):\(own.port)" }) { properties.remove(name) }
    }

    private static func listener(_ name: String, _ host: String, _ port: String) -> String {
        host.contains(":") && !host.hasPrefix("[")
            ? "\(name)://[\(host)]:\(port)" : "\(name)://\(host):\(port)"
    }
}
