import Vocabulary

extension ConfigCatalogue {
    /// Log directories, disk watermarks, and the defaults of topics.
    mutating func addBrokerLog() {
        addLogDirectories()
        addLogDefaults()
        addMessageDefaults()
        addCleaner()
    }

    @_optimize(none)
    private mutating func addLogDirectories() {
        add(
            "log.dirs", .list, nil, .any, .high,
            does: "Data directories, ideally one per disk. The first also holds the metadata log.")
        add(
            "log.dir", .list, "needletail-data", .any, .high,
            does: "Data directory, used only if log.dirs is not set.")
        add(
            "log.dir.failure.timeout.ms", .long, "30000", .atLeast(1), .low, .later,
            does: "How long a broker tries to report a failed log directory before it stops.")
        add(
            "cordoned.log.dirs", .list, "", .any, .medium, reach: .perBroker,
            does: "Log directories that get no new replicas, or * for all, which 'needletail cluster cordon' sets.")
        add(
            "log.journal.dirs", .list, nil, .any, .medium,
            does: """
                Directories for the write-ahead journals: one per entry of log.dirs, or one for all. \
                Defaults to log.dirs. Change it only after a clean shutdown. Needletail only.
                """)
        add(
            "log.journal.max.bytes", .long, "268435456", .atLeast(0), .medium,
            does: """
                Maximum size of a journal. Crash recovery reads about twice this much. 0 disables the \
                journal and fsyncs each partition instead. Needletail only.
                """)
        add(
            "log.idle.close.min.replicas", .int, "2000", .atLeast(-1), .low,
            does: "A broker with at least this many replicas closes idle logs, which saves memory and start time. -1 keeps all open. Needletail only.")
        add(
            "log.tail.max.bytes", .long, "16777216", .atLeast(0), .low,
            does: """
                Memory for journaled records that are not in their segments yet, at most a sixteenth of \
                the broker's memory. 0 writes each append at once. Needletail only.
                """)
        add(
            "log.tail.write.interval.ms", .int, "1000", .atLeast(1000), .low,
            does: "How often journaled records are written from memory to their segments. Until then they depend on the journal. Needletail only.")
        add(
            "log.dir.min.free.bytes", .long, "268435456", .atLeast(0), .high,
            does: """
                Below this much free space, a log directory rejects writes. Reads and deletions continue. \
                Needletail only.
                """)
        add(
            "log.dir.throttle.free.bytes", .long, "1073741824", .atLeast(0), .medium,
            does: "Below this much free space in a log directory, producers are throttled. Needletail only.")
        add(
            "log.truncated.retention.ms", .long, "604800000", .atLeast(0), .medium,
            does: """
                How long a replica keeps its copy of truncated records. A full disk deletes it sooner. A copy \
                that may hold acknowledged records stays until it is replayed or dismissed. Needletail only.
                """)
        add(
            "log.scrub.interval.ms", .long, "604800000", .atLeast(0), .medium,
            does: """
                Interval between background scans that find corrupt batches and repair them from other \
                replicas. 0 disables the scans. Needletail only.
                """)
        add(
            "log.dir.slow.sync.ms", .long, "500", .atLeast(0), .medium,
            does: """
                If a log directory's fsyncs take longer than this for several seconds, its leaderships move \
                to other ISR members. 0 disables the check. Needletail only.
                """)
        add(
            "num.recovery.threads.per.data.dir", .int, "2", .atLeast(1), .high, reach: .clusterWide, .atStart,
            does: "Threads per log directory that open and recover logs. The total is at least one per core.")
        add(
            "log.retention.check.interval.ms", .long, "300000", .atLeast(1),
            does: "Interval between checks of a log for segments that exceed its retention.")
        add(
            "log.initial.task.delay.ms", .long, "30000", .atLeast(0), .low, .later,
            does: "Delay between startup and Kafka's first periodic log tasks.")
        add(
            "log.flush.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0), .high,
            does: "How long after a change a log's recovery point is checkpointed.")
        add(
            "log.flush.start.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0), .high, .later,
            does: "Interval between checkpoints of log start offsets. Needletail writes them with the high watermarks.")
        add(
            "log.flush.scheduler.interval.ms", .long, "9223372036854775807", .any, .high,
            does: "Used as log.flush.interval.ms if that is not set.")
    }

    @_optimize(none)
    private mutating func addLogDefaults() {
        add(
            "log.segment.bytes", .int, "1073741824", .atLeast(1_048_576), .high, reach: .clusterWide,
            does: "Default for a topic's segment.bytes.")
        add(
            "log.roll.ms", .long, nil, .atLeast(1), .high, reach: .clusterWide,
            from: [.init("log.roll.hours", factor: 3_600_000)], does: "Default for a topic's segment.ms.")
        add("log.roll.hours", .int, "168", .atLeast(1), .high, does: "Used if log.roll.ms is not set.")
        add(
            "log.roll.jitter.ms", .long, nil, .atLeast(0), .high, reach: .clusterWide,
            from: [.init("log.roll.jitter.hours", factor: 3_600_000)],
            does: "Default for a topic's segment.jitter.ms.")
        add(
            "log.roll.jitter.hours", .int, "0", .atLeast(0), .high,
            does: "Used if log.roll.jitter.ms is not set.")
        add(
            "log.retention.ms", .long, nil, .atLeast(-1), .high, reach: .clusterWide,
            from: [
                .init("log.retention.minutes", factor: 60_000),
                .init("log.retention.hours", factor: 3_600_000),
            ], does: "Default for a topic's retention.ms.")
        add(
            "log.retention.minutes", .int, nil, .atLeast(-1), .high,
            from: [.init("log.retention.hours", factor: 60)],
            does: "Used if log.retention.ms is not set.")
        add(
            "log.retention.hours", .int, "168", .atLeast(-1), .high,
            does: "Used if neither log.retention.ms nor log.retention.minutes is set.")
        add(
            "log.retention.bytes", .long, "-1", .atLeast(-1), .high, reach: .clusterWide,
            does: "Default for a topic's retention.bytes.")
        add(
            "log.cleanup.policy", .list, "delete", .listOf(["compact", "delete"]), reach: .clusterWide,
            does: "Default for a topic's cleanup.policy.")
        add(
            "log.index.size.max.bytes", .int, "10485760", .atLeast(4), reach: .clusterWide,
            does: "Default for a topic's segment.index.bytes.")
        add(
            "log.index.interval.bytes", .int, "4096", .atLeast(0), reach: .clusterWide,
            does: "Default for a topic's index.interval.bytes.")
        add(
            "log.flush.interval.messages", .long, "9223372036854775807", .atLeast(1), .high,
            reach: .clusterWide,
            does: "Default for a topic's flush.messages.")
        add(
            "log.flush.interval.ms", .long, nil, .atLeast(0), .high, reach: .clusterWide,
            from: [.init("log.flush.scheduler.interval.ms")], does: "Default for a topic's flush.ms.")
        add(
            "log.segment.delete.delay.ms", .long, "60000", .atLeast(0), .high, reach: .clusterWide,
            does: "Default for a topic's file.delete.delay.ms.")
        add("log.preallocate", .boolean, "false", reach: .clusterWide, does: "Default for a topic's preallocate.")
        add(
            "write.caching", .boolean, "false", .any, .high, reach: .clusterWide,
            does: "Default for a topic's write.caching. Needletail only.")
    }

    @_optimize(none)
    private mutating func addMessageDefaults() {
        add(
            "message.max.bytes", .int, "1048588", .atLeast(0), .high, reach: .clusterWide,
            does: "Default for a topic's max.message.bytes.")
        add(
            "log.message.timestamp.type", .string, "CreateTime", .oneOf(["CreateTime", "LogAppendTime"]),
            reach: .clusterWide, does: "Default for a topic's message.timestamp.type.")
        add(
            "log.message.timestamp.before.max.ms", .long, "9223372036854775807", .atLeast(0),
            reach: .clusterWide,
            does: "Default for a topic's message.timestamp.before.max.ms.")
        add(
            "log.message.timestamp.after.max.ms", .long, "3600000", .atLeast(0), reach: .clusterWide,
            does: "Default for a topic's message.timestamp.after.max.ms.")
        add(
            "compression.type", .string, "producer",
            .oneOf(["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), .high, reach: .clusterWide,
            does: "Default for a topic's compression.type.")
        add(
            "compression.gzip.level", .int, "-1", .range(-1, 9), reach: .clusterWide,
            does: "Default for a topic's compression.gzip.level.")
        add(
            "compression.lz4.level", .int, "9", .range(1, 17), reach: .clusterWide,
            does: "Default for a topic's compression.lz4.level.")
        add(
            "compression.zstd.level", .int, "3", .range(-131_072, 22), reach: .clusterWide,
            does: "Default for a topic's compression.zstd.level.")
    }

    @_optimize(none)
    private mutating func addCleaner() {
        addLines(.now, reach: .clusterWide, [
            .init(
                .long, "log.cleaner.dedupe.buffer.size", "134217728",
                "Memory for keys during compaction, about 32 bytes each. A log with more keys takes several rounds."),
            .init(
                .double, "log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308",
                "Limit on compaction's combined read and write rate."),
            .init(
                .long, "log.cleaner.replica.absence.max.ms", "604800000", .atLeast(0),
                "How long an expired tombstone or transaction marker is kept for a replica that lacks it. Needletail only."),
            .init(.long, "log.cleaner.backoff.ms", "15000", .atLeast(0), "Pause when no log is due for compaction."),
            .init(
                .double, "log.cleaner.min.cleanable.ratio", "0.5", .doubleRange(0, 1),
                "Default for a topic's min.cleanable.dirty.ratio."),
            .init(
                .long, "log.cleaner.delete.retention.ms", "86400000", .atLeast(0),
                "Default for a topic's delete.retention.ms."),
            .init(
                .long, "log.cleaner.min.compaction.lag.ms", "0", .atLeast(0),
                "Default for a topic's min.compaction.lag.ms."),
            .init(
                .long, "log.cleaner.max.compaction.lag.ms", "9223372036854775807", .atLeast(1),
                "Default for a topic's max.compaction.lag.ms."),
        ])
        addLater(
            [
                .init(
                    .int, "log.cleaner.threads", "1", .atLeast(0),
                    "Number of compaction threads. Needletail compacts one log at a time."),
                .init(.int, "log.cleaner.io.buffer.size", "524288", .atLeast(0), "Size of compaction's I/O buffers."),
                .init(.double, "log.cleaner.io.buffer.load.factor", "0.9", "Maximum load factor of compaction's key table."),
            ], reach: .clusterWide)
        add(
            "log.cleaner.enable", .boolean, "true", .any, .medium,
            does: "Run log compaction. Without it, compacted topics such as __consumer_offsets grow without limit.")
    }
}
