// Groups of consumers: classic ones, those of KIP-848, share groups (KIP-932) and streams groups (KIP-1071).
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addBrokerGroups() {
        addLines(.now, [
            .init(
                .int, "group.min.session.timeout.ms", "6000",
                "Lowest session timeout that a classic group member may request."),
            .init(
                .int, "group.max.session.timeout.ms", "1800000",
                "Highest session timeout that a classic group member may request."),
            .init(
                .int, "group.initial.rebalance.delay.ms", "3000",
                "How long an empty classic group waits for more members before its first rebalance."),
            .init(.int, "group.max.size", "2147483647", .atLeast(1), "Maximum number of members in a classic group."),
            .init(
                .list, "group.coordinator.rebalance.protocols", "classic,consumer,streams",
                .listOf(["consumer", "classic", "share", "streams"]),
                "Omit streams to disable streams groups. Only feature levels disable the other protocols."),
        ])
        addLater([
            .init(.int, "group.coordinator.threads", "4", .atLeast(1), "Number of group coordinator threads."),
            .init(
                .int, "group.coordinator.background.threads", "2", .atLeast(1),
                "Number of threads for the group coordinator's background work."),
            .init(
                .int, "group.coordinator.append.linger.ms", "-1", .atLeast(-1),
                "How long the group coordinator batches writes. -1 adapts to the load."),
        ])
        addLater(
            [
                .init(
                    .int, "group.coordinator.cached.buffer.max.bytes", "1048588", .atLeast(524_288),
                    "Largest write buffer that the group coordinator reuses.")
            ], reach: .clusterWide)
        addConsumerGroups()
        addShareGroups()
        addStreamsGroups()
    }

    @_optimize(none)
    private mutating func addConsumerGroups() {
        addAssignments("consumer", .now)
        addSessions("consumer", .now)
        addLines(.now, [
            .init(
                .list, "group.consumer.assignors", "uniform,range", .nonEmpty,
                "Server-side assignors that members may choose: uniform, range or both. The first is the default."),
            .init(
                .int, "group.consumer.heartbeat.least.interval.ms", "500", .atLeast(1),
                """
                Heartbeat interval while the coordinator has few members, which speeds up rebalances. It \
                grows with the member count up to group.consumer.heartbeat.interval.ms. Needletail only.
                """),
            .init(
                .string, "group.consumer.migration.policy", "bidirectional",
                .oneOf(["disabled", "downgrade", "upgrade", "bidirectional"]),
                """
                Whether a group with members may convert from the classic to the consumer protocol \
                (upgrade), back (downgrade), or both.
                """),
            .init(
                .int, "group.consumer.max.size", "2147483647", .atLeast(1),
                "Maximum number of members in a consumer protocol group."),
        ])
    }

    @_optimize(none)
    private mutating func addShareGroups() {
        addAssignments("share")
        addSessions("share", .now)
        addLater([
            .init(.list, "group.share.assignors", "simple", .nonEmpty, "Server-side assignors for share groups.")
        ])
        addLines(.now, [
            .init(
                .string, ShareConfig.deadLetterPrefix, "",
                "Required prefix of dead-letter topic names. Empty allows any name."),
            .init(.int, "group.share.max.size", "200", .range(1, 1000), "Maximum number of members in a share group."),
            .init(
                .int, "group.share.max.share.sessions", "2000", .atLeast(1),
                "Maximum number of share sessions on a broker."),
            .init(
                .int, "group.share.delivery.count.limit", "5", .range(2, 10),
                "Maximum delivery attempts per record in a share group."),
            .init(
                .int, "group.share.min.delivery.count.limit", "2", .range(2, 5),
                "Lowest delivery count limit that a share group may set."),
            .init(
                .int, "group.share.max.delivery.count.limit", "10", .range(5, 25),
                "Highest delivery count limit that a share group may set."),
            .init(
                .int, "group.share.record.lock.duration.ms", "30000", .range(1000, 3_600_000),
                "How long a share consumer holds the lock on a record."),
            .init(
                .int, "group.share.min.record.lock.duration.ms", "15000", .range(1000, 30_000),
                "Lowest share.record.lock.duration.ms that a group may set."),
            .init(
                .int, "group.share.max.record.lock.duration.ms", "60000", .range(30_000, 3_600_000),
                "Highest share.record.lock.duration.ms that a group may set."),
            .init(
                .int, "group.share.partition.max.record.locks", "2000", .range(100, 10_000),
                "Maximum number of locked records per partition in a share group."),
            .init(
                .int, "group.share.min.partition.max.record.locks", "100", .range(100, 2000),
                "Lowest limit on locked records that a share group may set."),
            .init(
                .int, "group.share.max.partition.max.record.locks", "4000", .range(2000, 10_000),
                "Highest limit on locked records that a share group may set."),
        ])
    }

    @_optimize(none)
    private mutating func addStreamsGroups() {
        addAssignments("streams", .now)
        addSessions("streams", .now)
        addLines(.now, [
            .init(
                .int, "group.streams.initial.rebalance.delay.ms", "3000", .atLeast(0),
                "How long an empty streams group waits for more members."),
            .init(
                .int, "group.streams.max.size", "2147483647", .atLeast(1),
                "Maximum number of members in a streams group."),
            .init(.int, "group.streams.num.standby.replicas", "0", .atLeast(0), "Number of standby replicas per task."),
            .init(
                .int, "group.streams.max.standby.replicas", "2", .atLeast(0),
                "Highest streams.num.standby.replicas that a group may set."),
        ])
    }

    /// How often a kind of group is assigned anew, and where (KIP-1263).
    @_optimize(none)
    private mutating func addAssignments(_ kind: String, _ effect: ConfigDefinition.Effect = .later) {
        addLines(effect, reach: .clusterWide, [
            .init(
                .int, "group.\(kind).assignment.interval.ms", "1000", .atLeast(0),
                "Default for a group's \(kind).assignment.interval.ms.")
        ])
        addLater(
            [
                .init(
                    .boolean, "group.\(kind).assignor.offload.enable", "true",
                    "Compute assignments on a background thread."),
            ], reach: .clusterWide)
        addLines(effect, [
            .init(
                .int, "group.\(kind).min.assignment.interval.ms", "0", .atLeast(0),
                "Lowest \(kind).assignment.interval.ms that a group may set."),
            .init(
                .int, "group.\(kind).max.assignment.interval.ms", "15000", .atLeast(0),
                "Highest \(kind).assignment.interval.ms that a group may set."),
        ])
    }

    /// When a member of a kind of group is heard of, and when it is out.
    @_optimize(none)
    private mutating func addSessions(_ kind: String, _ effect: ConfigDefinition.Effect = .later) {
        addLines(effect, [
            .init(
                .int, "group.\(kind).session.timeout.ms", "45000", .atLeast(1),
                "Default for a group's \(kind).session.timeout.ms."),
            .init(
                .int, "group.\(kind).min.session.timeout.ms", "45000", .atLeast(1),
                "Lowest \(kind).session.timeout.ms that a group may set."),
            .init(
                .int, "group.\(kind).max.session.timeout.ms", "60000", .atLeast(1),
                "Highest \(kind).session.timeout.ms that a group may set."),
            .init(
                .int, "group.\(kind).heartbeat.interval.ms", "5000", .atLeast(1),
                "Default for a group's \(kind).heartbeat.interval.ms."),
            .init(
                .int, "group.\(kind).min.heartbeat.interval.ms", "5000", .atLeast(1),
                "Lowest \(kind).heartbeat.interval.ms that a group may set."),
            .init(
                .int, "group.\(kind).max.heartbeat.interval.ms", "15000", .atLeast(1),
                "Highest \(kind).heartbeat.interval.ms that a group may set."),
        ])
    }
}
