package import Configuration
import CoreProperties

/// What the coordinator's settings say: `group.*` and `offsets.*` of the broker.
package struct GroupSettings: Sendable, Equatable {
    package var sessionTimeoutMinMs: Int32
    package var sessionTimeoutMaxMs: Int32
    package var initialRebalanceDelayMs: Int32
    package var sizeMax: Int
    /// `max.message.bytes` of the topic that groups are kept in.
    package var recordBytesMax: Int = Int(TopicProperties.maxMessageBytes.defaultValue)
    package var offsetMetadataBytesMax: Int
    /// What all offsets of a broker's groups may take in memory.
    package var offsetsBytesMax: Int
    /// Nil unless the operator has set `offsets.retention.minutes`, which a `SettingSource` does not tell.
    package var offsetsRetentionMs: Int64?
    package var retentionCheckMs: Int64

    package var consumer: ConsumerGroupSettings
    package var share: ShareGroupSettings
    package var streams: StreamsSettings

    package init(_ values: some SettingSource = DefaultSettings()) {
        sessionTimeoutMinMs = values[GroupProperties.minSessionTimeoutMs]
        sessionTimeoutMaxMs = values[GroupProperties.maxSessionTimeoutMs]
        initialRebalanceDelayMs = values[GroupProperties.initialRebalanceDelayMs]
        sizeMax = values[GroupProperties.maxSize]
        offsetMetadataBytesMax = values[GroupProperties.offsetMetadataMaxBytes]
        offsetsBytesMax = values[GroupProperties.offsetsMemoryMaxBytes]
        retentionCheckMs = values[GroupProperties.offsetsRetentionCheckIntervalMs]
        consumer = ConsumerGroupSettings(values)
        share = ShareGroupSettings(values)
        streams = StreamsSettings(values)
    }
}

/// For groups that the broker assigns: `group.consumer.*`.
package struct ConsumerGroupSettings: Sendable, Equatable {
    package enum Migration: String, Sendable { case disabled, upgrade, downgrade, bidirectional }

    // A group may have its own of these.
    package var sessionTimeoutMs: Int32
    package var heartbeatIntervalMs: Int32
    /// While there are few members, or something is to change hands.
    package var heartbeatIntervalMinMs: Int32
    package var assignmentIntervalMs: Int64

    package var sizeMax: Int
    /// The first is for members that do not say.
    package var assignors: [String]
    package var migration: Migration
    /// There is an authorizer, so a pattern matches only the topics that its member may describe.
    package var authorizesPatterns: Bool = false

    package init(_ values: some SettingSource = DefaultSettings()) {
        sessionTimeoutMs = values[GroupProperties.consumerSessionTimeoutMs]
        heartbeatIntervalMs = values[GroupProperties.consumerHeartbeatIntervalMs]
        heartbeatIntervalMinMs = values[GroupProperties.consumerHeartbeatLeastIntervalMs]
        assignmentIntervalMs = values[GroupProperties.consumerAssignmentIntervalMs]
        sizeMax = values[GroupProperties.consumerMaxSize]
        assignors = values[GroupProperties.consumerAssignors].map(Self.assignor)
        migration = Migration(rawValue: values[GroupProperties.consumerMigrationPolicy].lowercased())!
    }

    /// Kafka takes the names of its classes, too.
    private static func assignor(_ name: String) -> String {
        switch name {
        case "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform"
        case "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range"
        default: name
        }
    }
}

/// The broker's `group.share.*` properties that govern membership.
package struct ShareGroupSettings: Equatable, Sendable {
    package var sessionTimeoutMs: Int32
    package var heartbeatIntervalMs: Int32
    package var sizeMax: Int

    package init(_ values: some SettingSource = DefaultSettings()) {
        sessionTimeoutMs = values[GroupProperties.shareSessionTimeoutMs]
        heartbeatIntervalMs = values[GroupProperties.shareHeartbeatIntervalMs]
        sizeMax = values[GroupProperties.shareMaxSize]
    }
}
