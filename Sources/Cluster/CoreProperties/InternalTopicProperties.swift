package import Configuration

/// The properties with which the controller creates the topics of the coordinators.
package enum InternalTopicProperties {
    package static let offsetsTopicNumPartitions: Setting<Int> = .init(
        "offsets.topic.num.partitions", 50, in: .atLeast(1),
        "Partition count of __consumer_offsets. It cannot change once the topic exists.")
    package static let offsetsTopicReplicationFactor: Setting<Int> = .init(
        "offsets.topic.replication.factor", 3, in: .atLeast(1), as: .short,
        "Replication factor of __consumer_offsets. With too few brokers, the topic gains replicas as brokers join."
    )
    package static let offsetsTopicSegmentBytes: Setting<Int> = .init(
        "offsets.topic.segment.bytes", 100 << 20, in: .atLeast(1 << 20),
        "segment.bytes of __consumer_offsets, applied when the topic is created.")
    package static let transactionStateNumPartitions: Setting<Int> = .init(
        "transaction.state.log.num.partitions", 50, in: .atLeast(1),
        "Partition count of __transaction_state. It cannot change once the topic exists.")
    package static let transactionStateReplicationFactor: Setting<Int> = .init(
        "transaction.state.log.replication.factor", 3, in: .atLeast(1), as: .short,
        "Replication factor of __transaction_state. With too few brokers, the topic gains replicas as brokers join."
    )
    package static let transactionStateMinISR: Setting<Int> = .init(
        "transaction.state.log.min.isr", 2, in: .atLeast(1),
        "min.insync.replicas of __transaction_state, applied when the topic is created.")
    package static let transactionStateSegmentBytes: Setting<Int> = .init(
        "transaction.state.log.segment.bytes", 100 << 20, in: .atLeast(1 << 20),
        "segment.bytes of __transaction_state, applied when the topic is created.")
    package static let shareStateNumPartitions: Setting<Int> = .init(
        "share.coordinator.state.topic.num.partitions", 50, in: .atLeast(1),
        "Partition count of __share_group_state.")
    package static let shareStateReplicationFactor: Setting<Int> = .init(
        "share.coordinator.state.topic.replication.factor", 3, in: .atLeast(1), as: .short,
        "Replication factor of __share_group_state.")
    package static let shareStateMinISR: Setting<Int> = .init(
        "share.coordinator.state.topic.min.isr", 2, in: .atLeast(1), as: .short,
        "min.insync.replicas of __share_group_state.")
    package static let shareStateSegmentBytes: Setting<Int> = .init(
        "share.coordinator.state.topic.segment.bytes", 100 << 20, in: .atLeast(1 << 20),
        "segment.bytes of __share_group_state.")

    package static let all: [ConfigDefinition] = .init(settings: [
        offsetsTopicNumPartitions, offsetsTopicReplicationFactor, offsetsTopicSegmentBytes,
        transactionStateNumPartitions, transactionStateReplicationFactor, transactionStateMinISR,
        transactionStateSegmentBytes, shareStateNumPartitions, shareStateReplicationFactor, shareStateMinISR,
        shareStateSegmentBytes,
    ])
}
