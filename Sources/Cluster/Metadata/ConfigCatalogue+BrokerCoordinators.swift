// What coordinators keep: committed offsets, transactions, the state of share groups.
extension ConfigCatalogue {
    mutating func addBrokerCoordinators() {
        addOffsets()
        addTransactions()
        addShareCoordinator()
    }

    @_optimize(none)
    private mutating func addOffsets() {
        addLines(.now, [
            .init(
                .int, "offsets.topic.num.partitions", "50", .atLeast(1),
                "Partition count of __consumer_offsets. It cannot change once the topic exists."),
            .init(
                .short, "offsets.topic.replication.factor", "3", .atLeast(1),
                "Replication factor of __consumer_offsets. With too few brokers, the topic gains replicas as brokers join."),
            .init(
                .int, "offsets.topic.segment.bytes", "104857600", .atLeast(1_048_576),
                "segment.bytes of __consumer_offsets, applied when the topic is created."),
            .init(
                .int, "offsets.retention.minutes", "10080", .atLeast(1),
                "How long the committed offsets of a group without members are kept."),
            .init(
                .long, "offsets.retention.check.interval.ms", "600000", .atLeast(1),
                "Interval between checks for expired offsets."),
            .init(.int, "offset.metadata.max.bytes", "4096", "Maximum size of the metadata string in an offset commit."),
            .init(
                .long, "offsets.memory.max.bytes", "536870912", .atLeast(1 << 20),
                """
                Memory for committed offsets on this broker, about 200 bytes each. New groups get \
                COORDINATOR_NOT_AVAILABLE from 75%, and new offsets from 100%. Existing offsets can still be \
                updated. Needletail only.
                """),
        ])
        addLater([
            .init(
                .int, "offsets.topic.compression.codec", "0", .range(0, 4),
                "Compression codec of __consumer_offsets. 0 means none."),
            .init(.int, "offsets.load.buffer.size", "5242880", .atLeast(1), "Read buffer for loading __consumer_offsets."),
            .init(
                .int, "offsets.commit.timeout.ms", "5000", .atLeast(1),
                "How long an offset commit waits for replication."),
        ])
    }

    @_optimize(none)
    private mutating func addTransactions() {
        addLines(.now, [
            .init(
                .int, "transaction.max.timeout.ms", "900000", .atLeast(1),
                "Highest transaction.timeout.ms that a producer may request."),
            .init(
                .int, "transactional.id.expiration.ms", "604800000", .atLeast(1),
                "How long the coordinator keeps an unused transactional id."),
            .init(
                .int, "transaction.state.log.num.partitions", "50", .atLeast(1),
                "Partition count of __transaction_state. It cannot change once the topic exists."),
            .init(
                .short, "transaction.state.log.replication.factor", "3", .atLeast(1),
                "Replication factor of __transaction_state. With too few brokers, the topic gains replicas as brokers join."),
            .init(
                .int, "transaction.state.log.min.isr", "2", .atLeast(1),
                "min.insync.replicas of __transaction_state, applied when the topic is created."),
            .init(
                .int, "transaction.state.log.segment.bytes", "104857600", .atLeast(1_048_576),
                "segment.bytes of __transaction_state, applied when the topic is created."),
        ])
        addLines(.now, reach: .clusterWide, [
            .init(
                .boolean, "transaction.partition.verification.enable", "true",
                """
                Before appending transactional records, check with the coordinator that the partition is in \
                the transaction.
                """)
        ])
        addLater([
            .init(
                .int, "transaction.abort.timed.out.transaction.cleanup.interval.ms", "10000", .atLeast(1),
                "Interval of Kafka's scan for timed-out transactions. Needletail aborts each at its deadline."),
            .init(
                .int, "transaction.remove.expired.transaction.cleanup.interval.ms", "3600000", .atLeast(1),
                "Interval of Kafka's scan for expired transactional ids. Needletail removes each at its deadline."),
            .init(
                .int, "transaction.state.log.load.buffer.size", "5242880", .atLeast(1),
                "Read buffer for loading __transaction_state."),
            .init(
                .boolean, "transaction.two.phase.commit.enable", "false",
                "Allow two-phase commit, in which transactions do not time out (KIP-939)."),
            .init(
                .int, "add.partitions.to.txn.retry.backoff.ms", "20", .atLeast(1),
                "Delay between attempts to add a partition to a transaction."),
            .init(
                .int, "add.partitions.to.txn.retry.backoff.max.ms", "100", .atLeast(0),
                "Time limit for attempts to add a partition to a transaction."),
        ])
    }

    @_optimize(none)
    private mutating func addShareCoordinator() {
        let topic = "share.coordinator.state.topic"
        addLines(.now, [
            .init(.int, "\(topic).num.partitions", "50", .atLeast(1), "Partition count of __share_group_state."),
            .init(.short, "\(topic).replication.factor", "3", .atLeast(1), "Replication factor of __share_group_state."),
            .init(.short, "\(topic).min.isr", "2", .atLeast(1), "min.insync.replicas of __share_group_state."),
            .init(
                .int, "\(topic).segment.bytes", "104857600", .atLeast(1_048_576), "segment.bytes of __share_group_state."),
            .init(
                .int, "share.coordinator.write.timeout.ms", "5000", .atLeast(1),
                "How long a share state write waits for replication."),
            .init(
                .long, "share.coordinator.memory.max.bytes", "268435456", .atLeast(1_048_576),
                "Memory for share state on one broker. At the limit, queues stop at their next scheduled record. Needletail only."),
        ])
        addLater([
            .init(
                .int, "\(topic).compression.codec", "0", .range(0, 4),
                "Compression codec of __share_group_state. 0 means none."),
            .init(
                .int, "share.coordinator.append.linger.ms", "-1", .atLeast(-1),
                "How long the share coordinator batches writes. -1 adapts to the load."),
            .init(
                .int, "share.coordinator.load.buffer.size", "5242880", .atLeast(1),
                "Read buffer for loading __share_group_state."),
            .init(
                .int, "share.coordinator.snapshot.update.records.per.snapshot", "500", .range(0, 500),
                "Number of share state updates between snapshots."),
            .init(.int, "share.coordinator.threads", "1", .atLeast(1), "Number of share coordinator threads."),
        ])
        addLater(
            [
                .init(
                    .int, "share.coordinator.cached.buffer.max.bytes", "1048588", .atLeast(524_288),
                    "Largest write buffer that the share coordinator reuses.")
            ], reach: .clusterWide)
    }
}
