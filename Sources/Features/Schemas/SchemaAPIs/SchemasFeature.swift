package import BrokerCore
package import BrokerRuntime
package import Configuration
package import Metadata
import Partitions
import ProduceFetch
import Records
import Replicas
package import Requests
import SchemaConfiguration
package import Vocabulary

/// The schema registry, and the validation of produced records.
package struct SchemasFeature: Feature {
    package static var properties: [ConfigDefinition] { SchemaProperties.all }
    package static var configRules: (any ConfigRules.Type)? { SchemaConfig.self }

    package static var apis: [API] {
        [
            .data { SchemaRegistryHandler(loop: $0.loop, connections: $0.connections, peers: $0.peers) },
            .data { ReadSchemaLogHandler(loop: $0.loop) },
        ]
    }

    package let shared: SharedSchemas = SharedSchemas()

    package init(broker: Broker) {}

    package func start(on services: DataServices) {
        let loop = services.loop
        loop.registry.add(shared)
        loop.registry.add(SchemaInspector(shared, .onLoop) as any ProduceValidator)
        // The broker's copy of the registry has one writer.
        guard loop.id == LoopID(0) else { return }
        let follower = SchemaFollower(loop: loop, peers: services.peers, dispatcher: services.dispatcher)
        let writer = SchemaWriter(loop: loop, writer: services.writer, follower: follower)
        loop.registry.mailboxes.open(SchemaMessage.self) {
            switch $0 {
            case .catchUp(let callback): follower.catchUp(callback)
            case .write(let change): writer.add(change)
            }
        }
    }

    package func start(on services: ControlServices) {
        let (loop, isServed) = (services.loop, services.loop.broker.config.servesSchemas)
        if isServed { loop.reservedTopics.insert(TopicName.schemas) }
        loop.topicResolvers.append { $0.produce.schemas = SchemaConfig.validation(of: $1, in: $2) }
        loop.deletionGuards.append { name, image in
            guard name == TopicName.schemas else { return nil }
            return isServed || image.managesSchemas || !SchemaConfig.validations(in: image).isEmpty
                ? .schemas : nil
        }
    }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        let values = shared.metrics.current
        page.gauge("broker_registry_schemas", "Schema ids that this broker has loaded.", values.schemas)
        page.gauge(
            "broker_registry_subjects", "Subjects that this broker has loaded, including soft-deleted ones.",
            values.subjects)
        page.gauge(
            "broker_registry_ignored_records",
            "Records of _schemas that are malformed or conflict with earlier ones.", values.ignoredRecords)
        page.gauge(
            "broker_registry_unavailable", "1 while this broker cannot read _schemas.",
            values.isFailing ? 1 : 0)
        page.add(
            .counter, "broker_schema_violations_total", "Produced records that failed schema validation.",
            by: "topic", values.violations.mapValues(\.count))
    }

    package func problems(on loop: LoopEnvironment) -> [StatusProblem] {
        shared.metrics.current.unenforced.sorted { $0.key < $1.key }.prefix(20).map { topic, part in
            (
                "unenforced_schema", "Topic \(topic) validates payloads, but cannot check \(part).",
                "Records are accepted whatever they have there. Register a corrected version and delete this one, or set the topic's validation to id."
            )
        }
    }
}

extension BrokerConfig {
    var servesSchemas: Bool {
        !isControllerOnly && !ConfigDefinition.trimmed(self[SchemaProperties.registryListener]).isEmpty
    }
}

extension PeerPurpose {
    static let schemas: PeerPurpose = PeerPurpose("schemas")
}
