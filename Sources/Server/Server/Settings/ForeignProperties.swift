import Assembly
import Authentication
import Configuration
import Metadata

/// Names that are common in Kafka's configuration files but are not properties of this broker. They are ignored with
/// a warning, unless that would leave the broker less protected or less replicated than the file intends.
enum ForeignProperties {
    private static let retired: Set<String> = [
        "alter.config.policy.kraft.compatibility.enable", "auto.include.jmx.reporter",
        "broker.id.generation.enable",
        "control.plane.listener.name", "controlled.shutdown.max.retries",
        "controlled.shutdown.retry.backoff.ms",
        "eligible.leader.replicas.enable", "group.coordinator.new.enable", "group.share.enable",
        "group.share.max.groups",
        "inter.broker.protocol.version", "log.message.downconversion.enable", "log.message.format.version",
        "metadata.log.segment.min.bytes", "offsets.commit.required.acks", "reserved.broker.max.id",
    ]

    /// Retired, each with its successor.
    private static let replaced: [String: String] = [
        "advertised.host.name": "advertised.listeners", "advertised.port": "advertised.listeners",
        "host.name": "listeners", "port": "listeners",
        "delegation.token.master.key": "delegation.token.secret.key",
        "log.message.timestamp.difference.max.ms":
            "log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
        "quota.consumer.default": "a default quota with 'needletail quota'",
        "quota.producer.default": "a default quota with 'needletail quota'",
    ]

    /// Current in Kafka, but missing from its reference.
    private static let undocumented: Set<String> = [
        "group.consumer.regex.refresh.interval.ms", "group.share.initialize.retry.interval.ms",
        "group.share.persister.class.name",
        "remote.log.index.file.cache.ttl.ms", "remote.log.manager.task.retry.backoff.max.ms",
        "remote.log.manager.task.retry.backoff.ms",
        "remote.log.manager.task.retry.jitter", "share.coordinator.cold.partition.snapshot.interval.ms",
        "share.coordinator.state.topic.prune.interval.ms", "unstable.api.versions.enable",
        "unstable.feature.versions.enable",
    ]

    /// Of Kafka's ZooKeeper client. The other names that begin with `zookeeper.` are Needletail's.
    private static let zooKeeperClient: Set<String> = [
        "zookeeper.clientcnxnsocket", "zookeeper.connect", "zookeeper.connection.timeout.ms",
        "zookeeper.max.in.flight.requests",
        "zookeeper.metadata.migration.enable", "zookeeper.metadata.migration.min.batch.size",
        "zookeeper.sasl.enabled",
        "zookeeper.session.timeout.ms", "zookeeper.set.acl", "zookeeper.sync.time.ms",
        // From the variables of Bitnami's image.
        "zookeeper.password", "zookeeper.protocol", "zookeeper.user",
    ]

    private static let clientProperties: Set<String> = [
        "bootstrap.servers", "max.partition.fetch.bytes", "max.request.size", "sasl.mechanism",
        "security.protocol",
    ]

    /// Why `name` has no meaning here; nil for a property of this broker and for an unknown name.
    static func reason(for name: String) -> String? {
        if ConfigCatalogue.broker[name] != nil { return nil }
        if retired.contains(name) || name.hasPrefix("password.encoder.") {
            return "Kafka has retired it; remove it"
        }
        if let successor = replaced[name] { return "Kafka has retired it; set \(successor) instead" }
        if undocumented.contains(name) || name.hasPrefix("internal.metadata.") {
            return "it tunes Kafka's internals; remove it"
        }
        if zooKeeperClient.contains(name.lowercased()) || name.hasPrefix("zookeeper.ssl.")
            || name.hasPrefix("zookeeper.tls.")
        {
            return "Needletail does not use an external ZooKeeper; remove it"
        }
        if clientProperties.contains(name) { return "it is a client property; remove it" }
        if name == "ssl.enabled.mechanisms" { return "Kafka does not read it either; remove it" }
        if name == "logs.dir" { return "Kafka does not read it either; the data directories are log.dirs" }
        if ["confluent.", "kafka.rest."].contains(where: name.hasPrefix) {
            return "only Confluent Platform reads it; remove it"
        }
        if name.hasPrefix("cruise.control.") {
            return "only Cruise Control's Java plugin reads it; remove it"
        }
        if ["rsm.config.", "rlmm.config."].contains(where: name.hasPrefix) {
            return "tiered storage needs no plugin; set remote.storage.url instead"
        }
        return nil
    }

    static func remove(from properties: inout Properties) {
        let connect = ZooKeeperModeCheck.connectProperty(in: properties)
        let sign = connect.flatMap { ZooKeeperModeCheck.signOfCluster($0, in: properties) }
        LegacyListeners.apply(to: &properties)
        for property in properties.properties {
            guard let reason = reason(for: property.name) else { continue }
            properties.remove(property.name)
            if property == connect, let sign {
                for problem in ZooKeeperModeAdvice(property, in: properties).problems(signOfCluster: sign) {
                    properties.refuse(problem.place, problem.message)
                }
            } else if property == connect {
                properties.ignore(
                    property.name, place: property.place,
                    reason:
                        "this broker runs as a cluster of its own, without ZooKeeper; several brokers need controller.quorum.voters"
                )
            } else if let risk = risk(ofIgnoring: property, in: properties) {
                properties.refuse(property.place, "\(property.name): \(risk)")
            } else {
                properties.ignore(property.name, place: property.place, reason: reason)
            }
        }
    }

    private static func risk(ofIgnoring property: Properties.Property, in properties: Properties) -> String? {
        if property.value.isEmpty { return nil }
        switch property.name {
        case "security.protocol":
            let (listeners, wanted) = (
                DeclaredListeners(properties), SecurityProtocol(rawValue: property.value.uppercased())
            )
            if wanted == .plaintext || listeners.all.contains(where: { listeners[$0.name] == wanted }) {
                return nil
            }
            return
                "this client property does not secure a broker, and no listener uses that protocol; set it in listener.security.protocol.map"
        case "sasl.mechanism" where !DeclaredListeners(properties).usesSASL:
            return
                "this client property does not secure a broker, and no listener uses SASL; see docs/operate/security.md"
        case "ssl.enabled.mechanisms" where !DeclaredListeners(properties).usesTLS:
            return "it does not secure a broker, and no listener uses TLS; see docs/operate/tls.md"
        case "zookeeper.password", "zookeeper.user":
            if (properties["zookeeper.listeners"] ?? "").isEmpty { return nil }
            return "it does not secure zookeeper.listeners; set zookeeper.sasl.jaas.config instead"
        case _ where property.name.hasPrefix("zookeeper.ssl.") || property.name.hasPrefix("zookeeper.tls."):
            if (properties["zookeeper.listeners"] ?? "").isEmpty
                || DeclaredListeners(properties)["ZOOKEEPER"].usesTLS
            {
                return nil
            }
            return
                "it does not secure zookeeper.listeners; add ZOOKEEPER:SSL to listener.security.protocol.map, or remove it"
        default: return nil
        }
    }
}
