extension ConfigCatalogue {
    /// Controllers of earlier releases reject any change to a resource that has one of these.
    static let gatedShareConfigs: Set<String> = [
        ShareConfig.deadLetterTopic, ShareConfig.copiesDeadRecords, "share.delivery.count.limit",
        "share.partition.max.record.locks", "share.renew.acknowledge.enable", "share.assignment.interval.ms",
        "share.assignor.offload.enable", "share.retry.backoff.ms", "share.retry.backoff.max.ms",
    ]

    @_optimize(none)
    mutating func addShareGroupConfigs() {
        let inherited: [ConfigLine] = [
            .init(
                .int, "share.session.timeout.ms", "45000", .atLeast(1),
                "A member that sends no heartbeat for this long is removed from the group."),
            .init(
                .int, "share.heartbeat.interval.ms", "5000", .atLeast(1),
                "Interval between a member's heartbeats."),
            .init(
                .int, "share.record.lock.duration.ms", "30000", .range(1000, 3_600_000),
                "How long a share consumer holds the lock on a record."),
            .init(
                .int, "share.delivery.count.limit", "5", .atLeast(2), "Maximum delivery attempts per record."),
            .init(
                .int, "share.partition.max.record.locks", "2000", .atLeast(100),
                "Maximum number of locked records per partition."),
        ]
        let ignored: [ConfigLine] = [
            .init(
                .int, "share.assignment.interval.ms", "1000", .atLeast(0),
                "Minimum time between two computations of the group's assignment."),
            .init(
                .boolean, "share.assignor.offload.enable", "true",
                "Compute assignments on a background thread."),
        ]
        for (lines, effect) in [(inherited, ConfigDefinition.Effect.now), (ignored, .later)] {
            for line in lines {
                add(
                    line.name, line.type, line.defaultValue, line.validator, reach: .clusterWide, effect,
                    from: [.init("group.\(line.name)")], does: line.documentation)
            }
        }
        addLines(
            .now, reach: .clusterWide,
            [
                .init(
                    .string, "share.auto.offset.reset", "latest",
                    "Initial position of a share group: earliest, latest or by_duration:DURATION."),
                .init(
                    .string, "share.isolation.level", "read_uncommitted",
                    .oneOf(["read_committed", "read_uncommitted"]),
                    "Whether a share group receives records of open and aborted transactions."),
                .init(
                    .boolean, "share.renew.acknowledge.enable", "true",
                    "Whether members may renew their locks."),
                .init(
                    .int, "share.retry.backoff.ms", "0", .atLeast(0),
                    "Delay before a record's second delivery. It doubles with each further one. Needletail only."
                ),
                .init(
                    .int, "share.retry.backoff.max.ms", "600000", .atLeast(0),
                    "Longest delay before a redelivery, unless share.retry.backoff.ms is larger. Needletail only."
                ),
                .init(
                    .string, ShareConfig.deadLetterTopic, "",
                    "The topic for records that are rejected or reach the delivery limit. Empty: they are dropped."
                ),
                .init(
                    .boolean, ShareConfig.copiesDeadRecords, "false",
                    "Whether a dead letter includes the record's key, value and headers."),
            ])
    }
}
