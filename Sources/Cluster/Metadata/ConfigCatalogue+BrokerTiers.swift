// Tiered storage (KIP-405).
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerTiers() {
        addLines(.now, [
            .init(.boolean, TieringConfig.systemEnable, "false", "Enable tiered storage and restore points."),
            .init(.string, TieringConfig.url, nil, "The object store: s3://bucket/prefix, or file:///path if all brokers share it. Needletail only."),
            .init(.string, "remote.storage.s3.endpoint", nil, "The http:// or https:// address of an S3 server other than AWS. Needletail only."),
            .init(.string, "remote.storage.s3.region", nil, "The bucket's region. Default: from the AWS environment, or us-east-1. Needletail only."),
            .init(.string, "remote.storage.s3.ca.location", nil, "A PEM file with the authorities to trust for the S3 server. Needletail only."),
            .init(.string, "remote.storage.s3.addressing.style", nil, "path, or virtual to put the bucket in the host name. Default: from the AWS profile, or virtual only for AWS. Needletail only."),
            .init(.password, "remote.storage.s3.proxy", nil, "An HTTP proxy as http://user:password@host:port, or environment to use HTTPS_PROXY, HTTP_PROXY and NO_PROXY. Needletail only."),
            .init(.string, "remote.storage.s3.encryption", nil, "Server-side encryption to request for each object: AES256, aws:kms or aws:kms:dsse. Needletail only."),
            .init(.string, "remote.storage.s3.kms.key.id", nil, "The KMS key for server-side encryption. Default: the account's key for S3. Needletail only."),
            .init(.long, "remote.storage.request.timeout.ms", "30000", .atLeast(1), "How long a request to the object store may make no progress. Needletail only."),
            .init(.long, "remote.log.manager.task.interval.ms", "30000", .atLeast(1), "Interval between checks for segments to upload or expire."),
        ])
        addLines(.now, reach: .clusterWide, [
            .init(.long, "remote.storage.upload.interval.ms", "300000", .atLeast(100), "The age up to which records may be missing from the newest restore point. Needletail only."),
            .init(.long, "remote.storage.cache.bytes", "134217728", .atLeast(1 << 20), "Memory for data read from the object store. Needletail only."),
            .init(.long, "remote.storage.restore.lease.ms", "21600000", .atLeast(1000), "How long after a restored cluster stops its original keeps the objects that it uses. Needletail only."),
            .init(.long, "remote.storage.restore.retention.ms", "0", .atLeast(0), "How far back a restore can go. Deleted records stay in the bucket that much longer. Needletail only."),
            .init(.boolean, TieringConfig.skipsUploaded, "false", "A new replica of a topic with a local retention copies only the records that are not uploaded."),
            .init(.long, "log.local.retention.ms", "-2", .atLeast(-2), "Default for a topic's local.retention.ms."),
            .init(.long, "log.local.retention.bytes", "-2", .atLeast(-2), "Default for a topic's local.retention.bytes."),
            .init(.int, "remote.fetch.max.wait.ms", "500", .atLeast(1), "The least time that a fetch without other records waits for remote data."),
            .init(.long, "remote.list.offsets.request.timeout.ms", "30000", .atLeast(1), "How long ListOffsets waits for remote data, unless the request has a timeout."),
        ])
        addRemoteManagers()
        addRemoteWork()
        addRemoteQuotas()
        addLater(
            [
                .init(.long, "log.remote.copy.lag.ms", "0", .atLeast(-1), "Default for a topic's remote.copy.lag.ms."),
                .init(
                    .long, "log.remote.copy.lag.bytes", "-1", .atLeast(-1),
                    "Default for a topic's remote.copy.lag.bytes."),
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
                .init(
                    .long, "remote.log.index.file.cache.total.size.bytes", "1073741824", .atLeast(1),
                    "Disk space for indexes of remote segments."),
            ], reach: .clusterWide)
    }

    @_optimize(none)
    private mutating func addRemoteQuotas() {
        for way in ["copy", "fetch"] {
            let name = "remote.log.manager.\(way)"
            addLines(.now, reach: .clusterWide,
                [
                    .init(
                        .long, "\(name).max.bytes.per.second", "9223372036854775807", .atLeast(1),
                        "Rate limit for \(way == "copy" ? "uploads to" : "reads from") remote storage.")
                ])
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
