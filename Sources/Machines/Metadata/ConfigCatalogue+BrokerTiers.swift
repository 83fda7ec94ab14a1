// Remote storage of closed segments (KIP-405): accepted and kept.
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerTiers() {
        addLater([
            .init(.boolean, "remote.log.storage.system.enable", "false", "Enable tiered storage.")
        ])
        addRemoteManagers()
        addRemoteWork()
        addRemoteQuotas()
        addLater(
            [
                .init(.long, "log.local.retention.ms", "-2", .atLeast(-2), "Default for a topic's local.retention.ms."),
                .init(
                    .long, "log.local.retention.bytes", "-2", .atLeast(-2),
                    "Default for a topic's local.retention.bytes."),
                .init(.long, "log.remote.copy.lag.ms", "0", .atLeast(-1), "Default for a topic's remote.copy.lag.ms."),
                .init(
                    .long, "log.remote.copy.lag.bytes", "-1", .atLeast(-1),
                    "Default for a topic's remote.copy.lag.bytes."),
                .init(
                    .boolean, "follower.fetch.last.tiered.offset.enable", "false",
                    "Start an empty follower after the last offset in remote storage."),
            ], reach: .clusterWide)
    }

    /// Classes that keep segments and what is known of them.
    @_optimize(none)
    private mutating func addRemoteManagers() {
        let metadata = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"
        addLater([
            .init(.string, "remote.log.storage.manager.class.name", nil, "Java class that stores remote segments."),
            .init(.string, "remote.log.storage.manager.class.path", nil, "Class path of the remote storage manager."),
            .init(
                .string, "remote.log.storage.manager.impl.prefix", "rsm.config.", .nonEmpty,
                "Prefix of the remote storage manager's properties."),
            .init(
                .string, "remote.log.metadata.manager.class.name", metadata, .nonEmpty,
                "Java class that tracks remote segments."),
            .init(.string, "remote.log.metadata.manager.class.path", nil, "Class path of the remote metadata manager."),
            .init(
                .string, "remote.log.metadata.manager.impl.prefix", "rlmm.config.", .nonEmpty,
                "Prefix of the remote metadata manager's properties."),
            .init(
                .string, "remote.log.metadata.manager.listener.name", nil, .nonEmpty,
                "Listener that the remote metadata manager connects to."),
            .init(
                .int, "remote.log.metadata.custom.metadata.max.bytes", "128", .atLeast(0),
                "Maximum size of a remote segment's custom metadata."),
        ])
    }

    @_optimize(none)
    private mutating func addRemoteWork() {
        addLater([
            .init(
                .long, "remote.log.manager.task.interval.ms", "30000", .atLeast(1),
                "Interval between tiered storage uploads and cleanups."),
            .init(
                .int, "remote.log.manager.thread.pool.size", "2", .atLeast(1),
                "Older name of remote.log.manager.follower.thread.pool.size."),
            .init(
                .int, "remote.log.reader.max.pending.tasks", "100", .atLeast(1), "Maximum number of queued remote reads."),
        ])
        addLater(
            [
                .init(
                    .int, "remote.log.manager.copier.thread.pool.size", "10", .atLeast(1),
                    "Threads that upload segments."),
                .init(
                    .int, "remote.log.manager.expiration.thread.pool.size", "10", .atLeast(1),
                    "Threads that delete expired remote segments."),
                .init(
                    .int, "remote.log.manager.follower.thread.pool.size", "2", .atLeast(1),
                    "Threads that track upload progress on followers."),
                .init(.int, "remote.log.reader.threads", "10", .atLeast(1), "Threads that read from remote storage."),
                .init(.int, "remote.fetch.max.wait.ms", "500", .atLeast(1), "How long a fetch waits for remote storage."),
                .init(
                    .long, "remote.list.offsets.request.timeout.ms", "30000", .atLeast(1),
                    "How long ListOffsets waits for remote storage."),
                .init(
                    .long, "remote.log.index.file.cache.total.size.bytes", "1073741824", .atLeast(1),
                    "Disk space for indexes of remote segments."),
            ], reach: .clusterWide)
    }

    @_optimize(none)
    private mutating func addRemoteQuotas() {
        for way in ["copy", "fetch"] {
            let name = "remote.log.manager.\(way)"
            addLater(
                [
                    .init(
                        .long, "\(name).max.bytes.per.second", "9223372036854775807", .atLeast(1),
                        "Rate limit for \(way == "copy" ? "uploads to" : "reads from") remote storage.")
                ], reach: .clusterWide)
            addLater([
                .init(
                    .int, "\(name).quota.window.num", "11", .atLeast(1),
                    "Number of sample windows for the remote \(way) quota."),
                .init(
                    .int, "\(name).quota.window.size.seconds", "1", .atLeast(1),
                    "Length of a sample window for the remote \(way) quota."),
            ])
        }
    }
}
