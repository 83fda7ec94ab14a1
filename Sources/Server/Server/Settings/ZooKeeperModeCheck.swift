import Configuration
import Metadata

/// Decides whether a configuration for Kafka's ZooKeeper mode clearly describes a single broker. Such a file does not
/// name the other brokers, so each broker of a cluster would start a cluster of its own.
enum ZooKeeperModeCheck {
    private static let offsetsReplicas: String = "offsets.topic.replication.factor"
    private static let replicaCounts: [String] = [
        offsetsReplicas, "default.replication.factor", "min.insync.replicas",
        "transaction.state.log.replication.factor",
        "transaction.state.log.min.isr",
    ]

    /// `zookeeper.connect`, if Kafka would use it.
    static func connectProperty(in properties: Properties) -> Properties.Property? {
        guard properties["process.roles"] == nil else { return nil }
        return properties.property("zookeeper.connect").flatMap { $0.value.isEmpty ? nil : $0 }
    }

    /// - Returns: why there may be other brokers, or nil.
    static func signOfCluster(_ connect: Properties.Property, in properties: Properties) -> String? {
        if let name = replicaCounts.first(where: { properties[$0].map { Int($0) != 1 } == true }) {
            return "\(name) is not 1"
        }
        if properties.initialTopics.contains(where: { $0.replicationFactor > 1 }) {
            return "a topic has several replicas"
        }
        if connect.value.contains(",") { return "ZooKeeper has several servers" }
        if properties["broker.rack"] != nil, properties["broker.id"] == nil {
            return "it has a rack, but no broker.id"
        }
        if let id = properties["broker.id"] ?? properties["node.id"],
            let sign = sign(ofID: id, in: properties)
        {
            return sign
        }
        // The images of Bitnami and wurstmeister default to 1, and Kafka to 3.
        let defaultsToOne =
            connect.place.hasPrefix("KAFKA_CFG_") || !properties.initialTopics.isEmpty
            || isFixedContainer(properties)
        return properties[offsetsReplicas] != nil || defaultsToOne
            ? nil : "\(offsetsReplicas) is not set to 1"
    }

    /// wurstmeister's image generates a missing id and port for each copy of a scaled service.
    private static func isFixedContainer(_ properties: Properties) -> Bool {
        guard let host = properties.property("advertised.host.name"), host.place.hasPrefix("KAFKA_") else {
            return false
        }
        return ["localhost", "127.0.0.1"].contains(host.value)
            || properties["broker.id"] ?? properties["advertised.port"] != nil
    }

    /// A cluster has an id above 1, unless it consists of brokers 0 and 1. Those show in numbered hosts or directories.
    private static func sign(ofID id: String, in properties: Properties) -> String? {
        guard id == "0" || id == "1" else { return "broker.id is not 0 or 1" }
        let hosts = properties.advertisedListeners.map(\.host) + [properties["advertised.host.name"] ?? ""]
        // Docker's default host name is 12 random hexadecimal digits.
        let labels = hosts.map { $0.prefix { $0 != "." } }.filter { $0.first?.isLetter == true }
            .filter { $0.count != 12 || !$0.allSatisfy(\.isHexDigit) }
        if labels.contains(where: { $0.last?.isNumber == true && (id == "0" || !"01".contains($0.last!)) }) {
            return "its host name is numbered"
        }
        // Debezium's image numbers the directory of a single broker too.
        if properties.property("log.dirs")?.place == "default" { return nil }
        let directories = ConfigDefinition.list(properties["log.dirs"] ?? properties["log.dir"] ?? "")
        return directories.count == 1 && directories[0].hasSuffix(id) ? "its log directory is numbered" : nil
    }
}
