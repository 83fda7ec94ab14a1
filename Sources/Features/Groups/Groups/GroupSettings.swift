/// What the coordinator's settings say: `group.*` and `offsets.*` of the broker.
package struct GroupSettings: Sendable, Equatable {
    package var sessionTimeoutMinMs: Int32 = 6000
    package var sessionTimeoutMaxMs: Int32 = 1_800_000
    package var initialRebalanceDelayMs: Int32 = 3000
    package var sizeMax: Int = .max
    /// `max.message.bytes` of the topic that groups are kept in.
    package var recordBytesMax = 1_048_588
    package var offsetMetadataBytesMax = 4096
    /// What all offsets of a broker's groups may take in memory.
    package var offsetsBytesMax = 512 << 20
    package var offsetsRetentionMs: Int64 = 10080 * 60_000
    package var retentionCheckMs: Int64 = 600_000

    package var consumer = ConsumerGroupSettings()
    package var share = ShareGroups.Settings()
    package var streams: StreamsSettings = StreamsSettings()

    package init() {}
}

/// For groups that the broker assigns: `group.consumer.*`.
package struct ConsumerGroupSettings: Sendable, Equatable {
    package enum Migration: String, Sendable { case disabled, upgrade, downgrade, bidirectional }

    // A group may have its own of these.
    package var sessionTimeoutMs: Int32 = 45_000
    package var heartbeatIntervalMs: Int32 = 5000
    /// While there are few members, or something is to change hands.
    package var heartbeatIntervalMinMs: Int32 = 500
    package var assignmentIntervalMs: Int64 = 1000

    package var sizeMax: Int = .max
    /// The first is for members that do not say.
    package var assignors = ["uniform", "range"]
    package var migration = Migration.bidirectional
    /// There is an authorizer, so a pattern matches only the topics that its member may describe.
    package var authorizesPatterns: Bool = false

    package init() {}
}
