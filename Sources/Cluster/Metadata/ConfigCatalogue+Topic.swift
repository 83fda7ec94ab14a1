import Vocabulary

extension ConfigCatalogue {
    /// All of Kafka's topic configurations, with its defaults, and ours. Source: Kafka 4.4's topic configuration page.
    mutating func addTopicConfigs() {
        addTopicRetention()
        addTopicSegments()
        addTopicMessages()
        addTopicCompaction()
        addTopicReplication()
        addTopicTiers()
        addTopicMirroring()
        addTopicSchemas()
    }

    private mutating func addTopic(
        _ name: String, _ type: ConfigType, _ defaultValue: String?, _ validator: ConfigValidator = .any,
        _ importance: ConfigDefinition.Importance = .medium, _ effect: ConfigDefinition.Effect = .now,
        from synonyms: [ConfigSynonym] = [], does documentation: String
    ) {
        add(
            name, type, defaultValue, validator, importance, reach: .clusterWide, effect, from: synonyms,
            does: documentation)
    }

    @_optimize(none)
    private mutating func addTopicRetention() {
        addTopic(
            "cleanup.policy", .list, "delete", .listOf(["compact", "delete"]),
            from: [.init("log.cleanup.policy")],
            does: """
                'delete' removes old segments by age and size; 'compact' keeps the latest record per key. An \
                empty list keeps everything.
                """)
        addTopic(
            "retention.ms", .long, "604800000", .atLeast(-1),
            from: [
                .init("log.retention.ms"), .init("log.retention.minutes", factor: 60_000),
                .init("log.retention.hours", factor: 3_600_000),
            ], does: "With the delete policy, remove a segment once its newest record is this old. -1 means no limit.")
        addTopic(
            "retention.bytes", .long, "-1", .atLeast(-1), from: [.init("log.retention.bytes")],
            does: "With the delete policy, remove a partition's oldest segments down to this size. -1 means no limit.")
        addTopic(
            "file.delete.delay.ms", .long, "60000", .atLeast(0), from: [.init("log.segment.delete.delay.ms")],
            does: "How long a deleted segment stays on disk, so that reads in progress can finish.")
        addTopic(
            "delete.retention.ms", .long, "86400000", .atLeast(0), .medium,
            from: [.init("log.cleaner.delete.retention.ms")],
            does: "How long a tombstone or unused transaction marker stays after its first compaction.")
    }

    @_optimize(none)
    private mutating func addTopicSegments() {
        addTopic(
            "segment.bytes", .int, "1073741824", .atLeast(1_048_576), from: [.init("log.segment.bytes")],
            does: "Roll a new segment when the active one reaches this size.")
        addTopic(
            TopicSettings.internalSegmentBytes, .int, nil, .atLeast(1), .low,
            does: "For tests: replaces segment.bytes, and may be below 1 MiB.")
        addTopic(
            "segment.ms", .long, "604800000", .atLeast(1),
            from: [.init("log.roll.ms"), .init("log.roll.hours", factor: 3_600_000)],
            does: "Roll a new segment when the active one reaches this age.")
        addTopic(
            "segment.jitter.ms", .long, "0", .atLeast(0),
            from: [.init("log.roll.jitter.ms"), .init("log.roll.jitter.hours", factor: 3_600_000)],
            does: "Shorten segment.ms by a random time up to this, so that partitions do not all roll together.")
        addTopic(
            "segment.index.bytes", .int, "10485760", .atLeast(4), from: [.init("log.index.size.max.bytes")],
            does: "Roll a new segment when an index of the active one reaches this size.")
        addTopic(
            "index.interval.bytes", .int, "4096", .atLeast(0), from: [.init("log.index.interval.bytes")],
            does: "Bytes of log between two offset index entries.")
        addTopic(
            "preallocate", .boolean, "false", from: [.init("log.preallocate")],
            does: "Reserve up to segment.bytes of disk space for the active segment, if the disk can spare it.")
        addTopic(
            "flush.messages", .long, "9223372036854775807", .atLeast(1),
            from: [.init("log.flush.interval.messages")],
            does: "Start an fsync once this many records are unsynced. acks=all does not depend on it.")
        addTopic(
            "flush.ms", .long, "9223372036854775807", .atLeast(0),
            from: [.init("log.flush.interval.ms"), .init("log.flush.scheduler.interval.ms")],
            does: "Start an fsync once a record has been unsynced this long. acks=all does not depend on it.")
        addTopic(
            "write.caching", .boolean, "false", from: [.init("write.caching")],
            does: """
                Acknowledge acks=all without waiting for fsync. A power failure of all replicas can then \
                lose acknowledged records. Needletail only.
                """)
    }

    @_optimize(none)
    private mutating func addTopicMessages() {
        addTopic(
            "max.message.bytes", .int, "1048588", .atLeast(0), from: [.init("message.max.bytes")],
            does: "Maximum size of a record batch, both as received and as stored.")
        addTopic(
            "compression.type", .string, "producer",
            .oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
            from: [.init("compression.type")],
            does: "Codec of stored batches. 'producer' keeps the client's; any other value recompresses batches that differ.")
        addTopic(
            "compression.gzip.level", .int, "-1", .range(-1, 9), from: [.init("compression.gzip.level")],
            does: "Level for recompressing with gzip. -1 is zlib's default.")
        addTopic(
            "compression.lz4.level", .int, "9", .range(1, 17), from: [.init("compression.lz4.level")],
            does: "Level for recompressing with lz4. 9 selects the fast compressor, and any other level LZ4 HC.")
        addTopic(
            "compression.zstd.level", .int, "3", .range(-131_072, 22),
            from: [.init("compression.zstd.level")],
            does: "Level for recompressing with zstd.")
        addTopic(
            "message.timestamp.type", .string, "CreateTime", .oneOf(["CreateTime", "LogAppendTime"]),
            from: [.init("log.message.timestamp.type")],
            does: "Whether records carry the producer's timestamp or the broker's append time.")
        addTopic(
            "message.timestamp.before.max.ms", .long, "9223372036854775807", .atLeast(0),
            from: [.init("log.message.timestamp.before.max.ms")],
            does: "With CreateTime, reject records whose timestamp is more than this far in the past.")
        addTopic(
            "message.timestamp.after.max.ms", .long, "3600000", .atLeast(0),
            from: [.init("log.message.timestamp.after.max.ms")],
            does: "With CreateTime, reject records whose timestamp is more than this far in the future.")
    }

    @_optimize(none)
    private mutating func addTopicCompaction() {
        addTopic(
            "min.cleanable.dirty.ratio", .double, "0.5", .doubleRange(0, 1), .medium,
            from: [.init("log.cleaner.min.cleanable.ratio")],
            does: "Compact a log when this fraction of its closed segments is not yet compacted.")
        addTopic(
            "min.compaction.lag.ms", .long, "0", .atLeast(0), .medium,
            from: [.init("log.cleaner.min.compaction.lag.ms")],
            does: "Records younger than this are not compacted.")
        addTopic(
            "max.compaction.lag.ms", .long, "9223372036854775807", .atLeast(1), .medium,
            from: [.init("log.cleaner.max.compaction.lag.ms")],
            does: "Records older than this are compacted whatever the dirty ratio. The active segment is rolled for that.")
    }

    @_optimize(none)
    private mutating func addTopicReplication() {
        addTopic(
            "min.insync.replicas", .int, "1", .atLeast(1), from: [.init("min.insync.replicas")],
            does: """
                Smallest ISR that accepts acks=all writes and advances the high watermark. Capped at the \
                replication factor.
                """)
        addTopic(
            "unclean.leader.election.enable", .boolean, "false",
            from: [.init("unclean.leader.election.enable")],
            does: "When no safe replica is available, elect one that may lack acknowledged records. This can lose data.")
        addTopic(
            "leader.replication.throttled.replicas", .list, "", .throttledReplicas, .medium,
            does: "Replicas to which leader.replication.throttled.rate applies.")
        addTopic(
            "follower.replication.throttled.replicas", .list, "", .throttledReplicas, .medium,
            does: "Replicas to which follower.replication.throttled.rate applies.")
        addTopic(
            "errors.deadletterqueue.group.enable", .boolean, "false", .any, .medium, .now,
            does: "Whether share groups may write their dead letters to this topic.")
        add(
            ShareConfig.retentionMax, .long, "0", .atLeast(0), reach: .clusterWide,
            does: "The age up to which tasks that a share group has not finished hold back retention.ms. Later delivery times are refused. 0: off. Needletail only.")
    }

    @_optimize(none)
    private mutating func addTopicTiers() {
        addTopic(
            "remote.storage.enable", .boolean, "false", .any,
            does: "Upload records to tiered storage. A compacted topic is backed up, and stays complete on local disks.")
        addTopic(
            "remote.log.copy.disable", .boolean, "false", .any,
            does: "Stop uploading segments, but keep remote data readable.")
        addTopic(
            "remote.log.delete.on.disable", .boolean, "false", .any,
            does: "Delete remote data when tiered storage is disabled.")
        add(
            TieringConfig.download, .boolean, nil, .any, reach: .clusterWide,
            does: "Every replica downloads and keeps the records that only the bucket has. Needletail only.")
        addTopic(
            "remote.copy.lag.ms", .long, "0", .atLeast(-1), .medium, .later,
            from: [.init("log.remote.copy.lag.ms")],
            does: "Minimum age of a closed segment before it is uploaded.")
        addTopic(
            "remote.copy.lag.bytes", .long, "-1", .atLeast(-1), .medium, .later,
            from: [.init("log.remote.copy.lag.bytes")],
            does: "Bytes that must follow a closed segment before it is uploaded.")
        addTopic(
            "local.retention.ms", .long, "-2", .atLeast(-2),
            from: [.init("log.local.retention.ms")],
            does: "Local retention time of uploaded segments. -2 means retention.ms.")
        addTopic(
            "local.retention.bytes", .long, "-2", .atLeast(-2),
            from: [.init("log.local.retention.bytes")],
            does: "Local retention size of uploaded segments. -2 means retention.bytes.")
    }
}
