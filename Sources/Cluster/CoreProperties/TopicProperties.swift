package import Configuration

/// The topic configs that the core reads, and the broker's defaults for them. Names and defaults are Kafka 4.4's.
package enum TopicProperties {
    package static let cleanupPolicy: Setting<[String]> = .init(
        "cleanup.policy", ["delete"], in: .listOf(["compact", "delete"]), of: .topic,
        from: ["log.cleanup.policy"], agreement: .common,
        "'delete' removes old segments by age and size; 'compact' keeps the latest record per key. An empty list keeps everything."
    )
    package static let retentionMs: Setting<Int64> = .init(
        "retention.ms", 604_800_000, in: .atLeast(-1), of: .topic,
        from: [
            "log.retention.ms", .init("log.retention.minutes", factor: 60_000),
            .init("log.retention.hours", factor: 3_600_000),
        ], agreement: .highest,
        "With the delete policy, remove a segment once its newest record is this old. -1 means no limit.")
    package static let retentionBytes: Setting<Int64> = .init(
        "retention.bytes", -1, in: .atLeast(-1), of: .topic, from: ["log.retention.bytes"],
        agreement: .highest,
        "With the delete policy, remove a partition's oldest segments down to this size. -1 means no limit.")
    package static let fileDeleteDelayMs: Setting<Int64> = .init(
        "file.delete.delay.ms", 60_000, in: .atLeast(0), of: .topic, from: ["log.segment.delete.delay.ms"],
        "How long a deleted segment stays on disk, so that reads in progress can finish.")
    package static let deleteRetentionMs: Setting<Int64> = .init(
        "delete.retention.ms", 86_400_000, in: .atLeast(0), of: .topic,
        from: ["log.cleaner.delete.retention.ms"], agreement: .highest,
        "How long a tombstone or unused transaction marker stays after its first compaction.")
    package static let segmentBytes: Setting<Int64> = .init(
        "segment.bytes", 1 << 30, in: .atLeast(1 << 20), as: .int, of: .topic, from: ["log.segment.bytes"],
        "Roll a new segment when the active one reaches this size.")
    package static let internalSegmentBytes: Setting<Int?> = .init(
        "internal.segment.bytes", nil, in: .atLeast(1), of: .topic, isListed: false,
        "For tests: replaces segment.bytes, and may be below 1 MiB.")
    package static let segmentMs: Setting<Int64> = .init(
        "segment.ms", 604_800_000, in: .atLeast(1), of: .topic,
        from: ["log.roll.ms", .init("log.roll.hours", factor: 3_600_000)],
        "Roll a new segment when the active one reaches this age.")
    package static let segmentJitterMs: Setting<Int64> = .init(
        "segment.jitter.ms", 0, in: .atLeast(0), of: .topic,
        from: ["log.roll.jitter.ms", .init("log.roll.jitter.hours", factor: 3_600_000)],
        "Shorten segment.ms by a random time up to this, so that partitions do not all roll together.")
    package static let segmentIndexBytes: Setting<Int64> = .init(
        "segment.index.bytes", 10 << 20, in: .atLeast(4), as: .int, of: .topic,
        from: ["log.index.size.max.bytes"],
        "Roll a new segment when an index of the active one reaches this size.")
    package static let indexIntervalBytes: Setting<Int64> = .init(
        "index.interval.bytes", 4096, in: .atLeast(0), as: .int, of: .topic,
        from: ["log.index.interval.bytes"], "Bytes of log between two offset index entries.")
    package static let preallocate: Setting<Bool> = .init(
        "preallocate", false, of: .topic, from: ["log.preallocate"],
        "Reserve up to segment.bytes of disk space for the active segment, if the disk can spare it.")
    package static let flushMessages: Setting<Int64> = .init(
        "flush.messages", .max, in: .atLeast(1), of: .topic, from: ["log.flush.interval.messages"],
        "Start an fsync once this many records are unsynced. acks=all does not depend on it.")
    package static let flushMs: Setting<Int64> = .init(
        "flush.ms", .max, in: .atLeast(0), of: .topic,
        from: ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
        "Start an fsync once a record has been unsynced this long. acks=all does not depend on it.")
    package static let writeCaching: Setting<Bool> = .init(
        "write.caching", false, of: .topic, from: ["write.caching"], agreement: .off,
        "Acknowledge acks=all without waiting for fsync. A power failure of all replicas can then lose acknowledged records. Needletail only."
    )
    package static let maxMessageBytes: Setting<Int64> = .init(
        "max.message.bytes", 1_048_588, in: .atLeast(0), as: .int, of: .topic, from: ["message.max.bytes"],
        "Maximum size of a record batch, both as received and as stored.")
    package static let compressionType: Setting<String> = .init(
        "compression.type", "producer",
        in: .oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), of: .topic,
        from: ["compression.type"],
        "Codec of stored batches. 'producer' keeps the client's; any other value recompresses batches that differ."
    )
    package static let compressionGzipLevel: Setting<Int64> = .init(
        "compression.gzip.level", -1, in: .range(-1, 9), as: .int, of: .topic,
        from: ["compression.gzip.level"], "Level for recompressing with gzip. -1 is zlib's default.")
    package static let compressionLz4Level: Setting<Int64> = .init(
        "compression.lz4.level", 9, in: .range(1, 17), as: .int, of: .topic, from: ["compression.lz4.level"],
        "Level for recompressing with lz4. 9 selects the fast compressor, and any other level LZ4 HC.")
    package static let compressionZstdLevel: Setting<Int64> = .init(
        "compression.zstd.level", 3, in: .range(-131_072, 22), as: .int, of: .topic,
        from: ["compression.zstd.level"], "Level for recompressing with zstd.")
    package static let messageTimestampType: Setting<String> = .init(
        "message.timestamp.type", "CreateTime", in: .oneOf(["CreateTime", "LogAppendTime"]), of: .topic,
        from: ["log.message.timestamp.type"], agreement: .prefers("LogAppendTime"),
        "Whether records carry the producer's timestamp or the broker's append time.")
    package static let messageTimestampBeforeMaxMs: Setting<Int64> = .init(
        "message.timestamp.before.max.ms", .max, in: .atLeast(0), of: .topic,
        from: ["log.message.timestamp.before.max.ms"],
        "With CreateTime, reject records whose timestamp is more than this far in the past.")
    package static let messageTimestampAfterMaxMs: Setting<Int64> = .init(
        "message.timestamp.after.max.ms", 3_600_000, in: .atLeast(0), of: .topic,
        from: ["log.message.timestamp.after.max.ms"],
        "With CreateTime, reject records whose timestamp is more than this far in the future.")
    package static let minCleanableDirtyRatio: Setting<Double> = .init(
        "min.cleanable.dirty.ratio", 0.5, in: .doubleRange(0.0, 1.0), of: .topic,
        from: ["log.cleaner.min.cleanable.ratio"],
        "Compact a log when this fraction of its closed segments is not yet compacted.")
    package static let minCompactionLagMs: Setting<Int64> = .init(
        "min.compaction.lag.ms", 0, in: .atLeast(0), of: .topic, from: ["log.cleaner.min.compaction.lag.ms"],
        agreement: .highest,
        "Records younger than this are not compacted.")
    package static let maxCompactionLagMs: Setting<Int64> = .init(
        "max.compaction.lag.ms", .max, in: .atLeast(1), of: .topic,
        from: ["log.cleaner.max.compaction.lag.ms"], agreement: .highest,
        "Records older than this are compacted whatever the dirty ratio. The active segment is rolled for that."
    )
    package static let minInSyncReplicas: Setting<Int64> = .init(
        "min.insync.replicas", 2, in: .atLeast(1), as: .int, of: .topic, from: ["min.insync.replicas"],
        "Smallest ISR that accepts acks=all writes and advances the high watermark. Capped at the replication factor. If unset, it is 1 with fewer than 3 replicas."
    )
    package static let uncleanLeaderElectionEnable: Setting<Bool> = .init(
        "unclean.leader.election.enable", false, of: .topic, from: ["unclean.leader.election.enable"],
        agreement: .off,
        "When no safe replica is available, elect one that may lack acknowledged records. This can lose data."
    )
    package static let leaderReplicationThrottledReplicas: Setting<[String]> = .init(
        "leader.replication.throttled.replicas", [], in: .throttledReplicas, of: .topic,
        "Replicas to which leader.replication.throttled.rate applies.")
    package static let followerReplicationThrottledReplicas: Setting<[String]> = .init(
        "follower.replication.throttled.replicas", [], in: .throttledReplicas, of: .topic,
        "Replicas to which follower.replication.throttled.rate applies.")
    package static let acceptsDeadLetters: Setting<Bool> = .init(
        "errors.deadletterqueue.group.enable", false, of: .topic,
        "Whether share groups may write their dead letters to this topic.")
    package static let shareRetentionMaxMs: Setting<Int64> = .init(
        "share.retention.max.ms", -1, in: .atLeast(-1), of: .topic, isListed: false,
        "The age up to which tasks that a share group has not finished hold back retention.ms. Later delivery times are refused. -1: 14 days more than retention.ms, while the disks have space. 0: off. Needletail only."
    )
    package static let remoteStorageEnable: Setting<Bool> = .init(
        "remote.storage.enable", false, of: .topic,
        "true: upload the records, and apply the local retention unless the topic is compacted. false: no backup. If it is not set, a cluster with a bucket backs the topic up, and keeps it complete on local disks."
    )
    package static let remoteLogCopyDisable: Setting<Bool> = .init(
        "remote.log.copy.disable", false, of: .topic,
        "Stop uploading segments, but keep remote data readable.")
    package static let remoteLogDeleteOnDisable: Setting<Bool> = .init(
        "remote.log.delete.on.disable", false, of: .topic,
        "Delete remote data when tiered storage is disabled.")
    package static let remoteStorageDownload: Setting<Bool?> = .init(
        "remote.storage.download", nil, of: .topic, isListed: false,
        "Every replica downloads and keeps the records that only the bucket has. Needletail only.")
    package static let localRetentionMs: Setting<Int64> = .init(
        "local.retention.ms", -2, in: .atLeast(-2), of: .topic, from: ["log.local.retention.ms"],
        "Local retention time of uploaded segments. -2 means retention.ms.")
    package static let localRetentionBytes: Setting<Int64> = .init(
        "local.retention.bytes", -2, in: .atLeast(-2), of: .topic, from: ["log.local.retention.bytes"],
        "Local retention size of uploaded segments. -2 means retention.bytes.")
    package static let deletionProtection: Setting<Bool?> = .init(
        "deletion.protection.enable", nil, of: .topic, isListed: false,
        "No client can delete the topic while this is true. Needletail only.")
    package static let mirrorSource: Setting<String?> = .init(
        "mirror.source", nil, in: .nonEmpty, of: .topic, isListed: false,
        "The cluster and topic that this read-only topic mirrors. Needletail only.")
    package static let mirrorPromoted: Setting<String?> = .init(
        "mirror.promoted", nil, in: .nonEmpty, of: .topic, isListed: false,
        "The cluster and topic that this topic mirrored until its promotion. Needletail only.")
    package static let mirrorEndOffsets: Setting<String?> = .init(
        "mirror.end.offsets", nil, in: .nonEmpty, of: .topic, isListed: false,
        "The end offset of each partition at the promotion. Needletail only.")
    package static let mirrorDemotion: Setting<String?> = .init(
        "mirror.demotion", nil, in: .nonEmpty, of: .topic, isListed: false,
        "Set while `mirror demote` runs: where it truncates the partitions. Needletail only.")
    package static let mirrorPendingPositions: Setting<String?> = .init(
        "mirror.pending.positions", nil, in: .oneOf(["true"]), of: .topic, isListed: false,
        "Set while `topic restore` runs: consumers wait until it has restored their positions. Needletail only."
    )
    package static let mirrorFaults: Setting<[String]> = .init(
        "mirror.faults", [], of: .topic, isListed: false,
        "What `mirror` has found to be wrong with this copy. Needletail only.")
    package static let mirrorSourceGeneration: Setting<String?> = .init(
        "mirror.source.generation", nil, in: .nonEmpty, of: .topic, isListed: false,
        "Unused; `mirror` set it before level 23. Needletail only.")
    /// Set on `_schemas`, so that nodes without the registry protect the topic too.
    package static let schemaRegistryManaged: Setting<String?> = .init(
        "schema.registry.managed", nil, in: .oneOf(["true"]), of: .topic, isListed: false,
        "Set by the schema registry to protect _schemas. Needletail only.")

    package static let all: [ConfigDefinition] = .init(settings: [
        cleanupPolicy, retentionMs, retentionBytes, fileDeleteDelayMs, deleteRetentionMs, segmentBytes,
        segmentMs, segmentJitterMs, segmentIndexBytes, indexIntervalBytes, preallocate, flushMessages,
        flushMs, writeCaching, maxMessageBytes, compressionType, compressionGzipLevel, compressionLz4Level,
        compressionZstdLevel, messageTimestampType, messageTimestampBeforeMaxMs, messageTimestampAfterMaxMs,
        minCleanableDirtyRatio, minCompactionLagMs, maxCompactionLagMs, minInSyncReplicas,
        uncleanLeaderElectionEnable, leaderReplicationThrottledReplicas, followerReplicationThrottledReplicas,
        acceptsDeadLetters, remoteStorageEnable, remoteLogCopyDisable, remoteLogDeleteOnDisable,
        localRetentionMs, localRetentionBytes, segmentBytes.brokerDefault(), retentionBytes.brokerDefault(),
        cleanupPolicy.brokerDefault(), segmentIndexBytes.brokerDefault(), indexIntervalBytes.brokerDefault(),
        flushMessages.brokerDefault(), fileDeleteDelayMs.brokerDefault(), preallocate.brokerDefault(),
        maxMessageBytes.brokerDefault(), messageTimestampType.brokerDefault(),
        messageTimestampBeforeMaxMs.brokerDefault(), messageTimestampAfterMaxMs.brokerDefault(),
        compressionType.brokerDefault(), compressionGzipLevel.brokerDefault(),
        compressionLz4Level.brokerDefault(), compressionZstdLevel.brokerDefault(),
        minCleanableDirtyRatio.brokerDefault(), deleteRetentionMs.brokerDefault(),
        minCompactionLagMs.brokerDefault(), maxCompactionLagMs.brokerDefault(),
        uncleanLeaderElectionEnable.brokerDefault(), localRetentionMs.brokerDefault(),
        localRetentionBytes.brokerDefault(),
        writeCaching.brokerDefault(doc: "Default for a topic's write.caching. Needletail only."),
        minInSyncReplicas.brokerDefault(
            doc:
                "Default for a topic's min.insync.replicas. If the nodes' files differ, the highest value applies on all."
        ),
        mirrorDemotion, mirrorEndOffsets, mirrorPromoted, mirrorSource, shareRetentionMaxMs,
        internalSegmentBytes, remoteStorageDownload, schemaRegistryManaged, deletionProtection,
        mirrorPendingPositions,
        mirrorFaults, mirrorSourceGeneration,
    ])
}
