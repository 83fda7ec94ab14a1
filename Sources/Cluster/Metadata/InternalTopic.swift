package import Configuration
import CoreProperties
import HashTreeCollections
import Vocabulary

/// A topic that holds coordinator state, and the rules that protect that state from admin requests.
package struct InternalTopic: Sendable {
    /// The broker properties that configure the topic.
    package typealias Properties = (
        partitions: Setting<Int>, replicas: Setting<Int>, minISR: Setting<Int>?, segmentBytes: Setting<Int>
    )

    package let name: String
    package let properties: Properties
    private let contents: String

    /// DeleteTopics accepts internal topics only from this `client.id`.
    ///
    /// It guards against mistakes and is not access control.
    package static let forceDeleteClientID = "needletail-force-delete"

    package static let all: [InternalTopic] = [
        InternalTopic(
            TopicName.consumerOffsets,
            (
                partitions: InternalTopicProperties.offsetsTopicNumPartitions,
                replicas: InternalTopicProperties.offsetsTopicReplicationFactor,
                minISR: nil, segmentBytes: InternalTopicProperties.offsetsTopicSegmentBytes
            ), holds: "groups and their committed offsets"),
        InternalTopic(
            TopicName.transactionState,
            (
                partitions: InternalTopicProperties.transactionStateNumPartitions,
                replicas: InternalTopicProperties.transactionStateReplicationFactor,
                minISR: InternalTopicProperties.transactionStateMinISR,
                segmentBytes: InternalTopicProperties.transactionStateSegmentBytes
            ), holds: "transactions"),
        InternalTopic(
            TopicName.shareGroupState,
            (
                partitions: InternalTopicProperties.shareStateNumPartitions,
                replicas: InternalTopicProperties.shareStateReplicationFactor,
                minISR: InternalTopicProperties.shareStateMinISR,
                segmentBytes: InternalTopicProperties.shareStateSegmentBytes
            ), holds: "share group offsets"),
    ]

    /// Protected in the same way while the schema registry is on.
    package static let schemas = InternalTopic(TopicName.schemas, all[0].properties, holds: "schemas")

    private init(_ name: String, _ properties: Properties, holds contents: String) {
        self.name = name
        self.properties = properties
        self.contents = contents
    }

    package init?(named name: String) {
        guard let topic = Self.all.first(where: { $0.name == name }) else { return nil }
        self = topic
    }

    /// Configs that are always set on the topic itself, so that broker defaults do not apply.
    package var pinnedConfigs: [(name: String, value: String)] {
        let common = [("cleanup.policy", "compact"), ("write.caching", "false")]
        return TopicName.inheritsUncleanElection(name) && name != TopicName.schemas
            ? common : common + [("unclean.leader.election.enable", "false")]
    }

    /// Refuses a config change that could lose state.
    ///
    /// Unclean elections may be enabled explicitly, as a last resort. A nil value removes the config.
    @_optimize(none)
    package func checkChange(of config: String, to value: String?) throws(MetadataError) {
        guard let pinned = pinnedConfigs.first(where: { $0.name == config }) else { return }
        var settings = TopicSettings()
        for (name, value) in pinnedConfigs { settings.set(name, value) }
        if let value {
            settings.set(config, value)
            if settings.cleanupCompact, !settings.cleanupDelete, !settings.writeCaching { return }
        }
        let cause = value == nil ? "inheriting the broker default" : "another value"
        throw MetadataError(
            .invalidConfig,
            "Internal topic \(name) must keep \(config)=\(pinned.value): \(cause) could lose \(contents).")
    }

    package var deletionError: MetadataError {
        MetadataError(
            .policyViolation,
            "Deleting internal topic \(name) would lose all \(contents). "
                + "To do so anyway, run: needletail topic delete --force \(name)")
    }

    package var repartitionError: MetadataError {
        MetadataError(
            .policyViolation,
            "Cannot add partitions to internal topic \(name): \(contents) are located by the partition count and would be lost. "
                + "Set \(properties.partitions.name) before the topic is created.")
    }
}

extension TopicName {
    /// Whether the broker default of `unclean.leader.election.enable` applies to the topic.
    ///
    /// A transaction coordinator that lost a commit decision could abort a partly committed transaction.
    package static func inheritsUncleanElection(_ name: String) -> Bool { name != transactionState }
}

extension ClusterImage {
    package var managesSchemas: Bool {
        config(.topic(TopicName.schemas))[TopicProperties.schemaRegistryManaged.name] != nil
    }
}

extension EffectiveConfigs {
    /// The number of replicas up to which the topic grows as brokers join. Nil if it keeps the number that it has.
    package func replicaTarget(of topic: TopicState) -> Int? {
        let isSchemas: Bool = topic.name == TopicName.schemas && image.managesSchemas
        guard let internalTopic = isSchemas ? .schemas : InternalTopic(named: topic.name) else {
            return image.replicaTargets[topic.id].map(Int.init)
        }
        return self[internalTopic.properties.replicas]
    }
}
