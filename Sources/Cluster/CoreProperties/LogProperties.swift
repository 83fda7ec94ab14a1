package import Configuration
import Vocabulary

/// The properties of log directories, journals and log maintenance.
package enum LogProperties {
    package static let producerIDExpirationMs: Setting<Int> = .init(
        "producer.id.expiration.ms", 86_400_000, in: .atLeast(1), reach: .clusterWide, agreement: .highest,
        "How long a partition keeps the deduplication state of an idle producer.")
    package static let dir: Setting<[String]> = .init(
        "log.dir", ["needletail-data"], owner: .machine, "Data directory, used only if log.dirs is not set.")
    package static let cordonedLogDirs: Setting<[String]> = .init(
        "cordoned.log.dirs", [], reach: .perBroker, owner: .machine,
        "Log directories that get no new replicas, or * for all, which 'needletail cluster cordon' sets.")
    package static let journalMaxBytes: Setting<Int64> = .init(
        "log.journal.max.bytes", 256 << 20, in: .atLeast(0), owner: .machine,
        "Maximum size of a journal. If unset, it doubles while it holds less than a second of writes, up to 4 GiB or 1/64 of the disk. Crash recovery reads about twice this much. 0 disables the journal and fsyncs each partition instead. Needletail only."
    )
    package static let ioUringEnable: Setting<Bool> = .init(
        "io.uring.enable", true, owner: .machine,
        "Use io_uring for journal writes and small responses where the kernel allows it. With false, threads write the journals, with the same durability. Needletail only."
    )
    package static let idleCloseMinReplicas: Setting<Int64> = .init(
        "log.idle.close.min.replicas", 2000, in: .atLeast(-1), as: .int, owner: .machine,
        "A broker with at least this many replicas closes idle logs, which saves memory and start time. -1 keeps all open. Needletail only."
    )
    package static let tailMaxBytes: Setting<Int> = .init(
        "log.tail.max.bytes", 64 << 20, in: .atLeast(0), as: .long, owner: .machine,
        """
        Memory for records that are not in their segments yet, at most a sixteenth of the \
        broker's memory. If unset, 8 MiB per core, from 64 to 256 MiB, within its share of the memory budget. \
        0 writes each append at once. Needletail only.
        """)
    package static let tailWriteIntervalMs: Setting<Int64> = .init(
        "log.tail.write.interval.ms", 1000, in: .atLeast(1000), as: .int,
        "How often journaled records are written from memory to their segments. Until then they depend on the journal. Needletail only."
    )
    package static let dirMinFreeBytes: Setting<Int64> = .init(
        "log.dir.min.free.bytes", 256 << 20, in: .atLeast(0), owner: .machine,
        "Below this much free space, a log directory rejects writes. Reads and deletions continue. Needletail only."
    )
    package static let dirThrottleFreeBytes: Setting<Int64> = .init(
        "log.dir.throttle.free.bytes", 1 << 30, in: .atLeast(0), owner: .machine,
        "Below this much free space in a log directory, producers are throttled. Needletail only.")
    package static let truncatedRetentionMs: Setting<Int64> = .init(
        "log.truncated.retention.ms", 604_800_000, in: .atLeast(0),
        """
        How long a replica keeps its copy of truncated records. A full disk deletes it sooner. A copy that \
        may hold acknowledged records stays until it is replayed or dismissed. Needletail only.
        """)
    package static let scrubIntervalMs: Setting<Int64> = .init(
        "log.scrub.interval.ms", 604_800_000, in: .atLeast(0),
        "Interval between background scans that find corrupt batches and repair them from other replicas. 0 disables the scans. Needletail only."
    )
    package static let dirSlowSyncMs: Setting<Int64> = .init(
        "log.dir.slow.sync.ms", 500, in: .atLeast(0), owner: .machine,
        """
        If a log directory's fsyncs take longer than this for several seconds, its leaderships move to \
        other ISR members. 0 disables the check. Needletail only.
        """)
    package static let numRecoveryThreadsPerDataDir: Setting<Int> = .init(
        "num.recovery.threads.per.data.dir", 2, in: .atLeast(1), reach: .clusterWide, effect: .atStart,
        owner: .machine,
        "Threads per log directory that open and recover logs. The total is at least one per core.")
    package static let retentionCheckIntervalMs: Setting<Int64> = .init(
        "log.retention.check.interval.ms", 300_000, in: .atLeast(1),
        "Interval between checks of a log for segments that exceed its retention.")
    package static let flushOffsetCheckpointIntervalMs: Setting<Int64> = .init(
        "log.flush.offset.checkpoint.interval.ms", 60_000, in: .atLeast(0), as: .int,
        "How long after a change a log's recovery point is checkpointed.")
    package static let cleanerDedupeBufferSize: Setting<Int64> = .init(
        "log.cleaner.dedupe.buffer.size", 128 << 20, reach: .clusterWide, memory: .compaction,
        "Memory for keys during compaction, about 32 bytes each. A log with more keys takes several rounds.")
    package static let cleanerIOMaxBytesPerSecond: Setting<Double> = .init(
        "log.cleaner.io.max.bytes.per.second", .greatestFiniteMagnitude, reach: .clusterWide, owner: .machine,
        "Limit on compaction's combined read and write rate.")
    package static let cleanerReplicaAbsenceMaxMs: Setting<Int64> = .init(
        "log.cleaner.replica.absence.max.ms", 604_800_000, in: .atLeast(0), reach: .clusterWide,
        "How long an expired tombstone or transaction marker is kept for a replica that lacks it. Needletail only."
    )
    package static let cleanerBackoffMs: Setting<Int64> = .init(
        "log.cleaner.backoff.ms", 15_000, in: .atLeast(0), reach: .clusterWide,
        "Pause when no log is due for compaction.")
    package static let cleanerEnable: Setting<Bool> = .init(
        "log.cleaner.enable", true,
        "Run log compaction. Without it, compacted topics such as __consumer_offsets grow without limit.")
    package static let transactionPartitionVerificationEnable: Setting<Bool> = .init(
        "transaction.partition.verification.enable", true, reach: .clusterWide,
        "Before appending transactional records, check with the coordinator that the partition is in the transaction."
    )

    package static let all: [ConfigDefinition] = .init(settings: applied, withoutEffect: ignored)

    private static let applied: [any AnySetting] = [
        producerIDExpirationMs, dir, cordonedLogDirs, journalMaxBytes, ioUringEnable, idleCloseMinReplicas,
        tailMaxBytes,
        tailWriteIntervalMs, dirMinFreeBytes, dirThrottleFreeBytes, truncatedRetentionMs, scrubIntervalMs,
        dirSlowSyncMs, numRecoveryThreadsPerDataDir, retentionCheckIntervalMs,
        flushOffsetCheckpointIntervalMs, cleanerDedupeBufferSize, cleanerIOMaxBytesPerSecond,
        cleanerReplicaAbsenceMaxMs, cleanerBackoffMs, cleanerEnable, transactionPartitionVerificationEnable,
        Setting<[String]?>(
            "log.dirs", nil, owner: .machine,
            "Data directories, ideally one per disk. The first also holds the metadata log."),
        Setting<[String]?>(
            "log.journal.dirs", nil, owner: .machine,
            """
            Directories for the write-ahead journals: one per entry of log.dirs, or one for all. Defaults to \
            log.dirs. Change it only after a clean shutdown. Needletail only.
            """),
        Setting<Int64>(
            "log.flush.scheduler.interval.ms", .max, "Used as log.flush.interval.ms if that is not set."),
        Setting<Int64?>(
            "log.roll.ms", nil, in: .atLeast(1), reach: .clusterWide,
            from: [.init("log.roll.hours", factor: 3_600_000)], "Default for a topic's segment.ms."),
        Setting("log.roll.hours", 168, in: .atLeast(1), "Used if log.roll.ms is not set."),
        Setting<Int64?>(
            "log.roll.jitter.ms", nil, in: .atLeast(0), reach: .clusterWide,
            from: [.init("log.roll.jitter.hours", factor: 3_600_000)],
            "Default for a topic's segment.jitter.ms."),
        Setting("log.roll.jitter.hours", 0, in: .atLeast(0), "Used if log.roll.jitter.ms is not set."),
        Setting<Int64?>(
            "log.retention.ms", nil, in: .atLeast(-1), reach: .clusterWide,
            from: [
                .init("log.retention.minutes", factor: 60_000),
                .init("log.retention.hours", factor: 3_600_000),
            ], "Default for a topic's retention.ms."),
        Setting<Int?>(
            "log.retention.minutes", nil, in: .atLeast(-1), from: [.init("log.retention.hours", factor: 60)],
            "Used if log.retention.ms is not set."),
        Setting(
            "log.retention.hours", 168, in: .atLeast(-1),
            "Used if neither log.retention.ms nor log.retention.minutes is set."),
        Setting<Int64?>(
            "log.flush.interval.ms", nil, in: .atLeast(0), reach: .clusterWide,
            from: ["log.flush.scheduler.interval.ms"], "Default for a topic's flush.ms."),
    ]

    private static let ignored: [any AnySetting] = [
        Setting(
            "producer.id.expiration.check.interval.ms", 600_000, in: .atLeast(1),
            "Interval of Kafka's scan for expired producer ids."),
        Setting<Int64>(
            "log.dir.failure.timeout.ms", 30_000, in: .atLeast(1),
            "How long a broker tries to report a failed log directory before it stops."),
        Setting<Int64>(
            "log.initial.task.delay.ms", 30_000, in: .atLeast(0),
            "Delay between startup and Kafka's first periodic log tasks."),
        Setting(
            "log.flush.start.offset.checkpoint.interval.ms", 60_000, in: .atLeast(0),
            "Interval between checkpoints of log start offsets. Needletail writes them with the high watermarks."
        ),
        Setting(
            "log.cleaner.threads", 1, in: .atLeast(0), reach: .clusterWide,
            "Number of compaction threads. Needletail compacts one log at a time."),
        Setting(
            "log.cleaner.io.buffer.size", 524_288, in: .atLeast(0), reach: .clusterWide,
            "Size of compaction's I/O buffers."),
        Setting<Double>(
            "log.cleaner.io.buffer.load.factor", 0.9, reach: .clusterWide,
            "Maximum load factor of compaction's key table."),
    ]
}
