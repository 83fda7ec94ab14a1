package import BrokerCore
package import BrokerRuntime
package import Configuration
import CoordinatorRuntime
import Groups
package import Metadata
import Requests
package import Vocabulary

/// Consumer and streams groups, and their committed offsets.
package struct GroupsFeature: Feature {
    package static var properties: [ConfigDefinition] { GroupProperties.all }
    package static var configRules: (any ConfigRules.Type)? { GroupConfig.self }

    package static var apis: [API] {
        [
            .data { JoinGroupHandler(groups: $0.part()) },
            .data { SyncGroupHandler(groups: $0.part()) },
            .data { HeartbeatHandler(groups: $0.part()) },
            .data { LeaveGroupHandler(groups: $0.part()) },
            .data { ConsumerGroupHeartbeatHandler(groups: $0.part()) },
            .data { OffsetCommitHandler(groups: $0.part()) },
            .data { OffsetFetchHandler(groups: $0.part()) },
            .data { OffsetDeleteHandler(groups: $0.part()) },
            .data { TxnOffsetCommitHandler(groups: $0.part(), verifier: $0.verifier) },
            .data { DescribeGroupsHandler(groups: $0.part()) },
            .data { ConsumerGroupDescribeHandler(groups: $0.part()) },
            .data { StreamsGroupHeartbeatHandler(groups: $0.part(), dispatcher: $0.dispatcher) },
            .data { StreamsGroupDescribeHandler(groups: $0.part()) },
            .data { ListGroupsHandler(groups: $0.part()) },
            .data { DeleteGroupsHandler(groups: $0.part(), shares: $0.part()) },
        ]
    }

    /// Limited per broker, and shared by the shards of all loops.
    let offsetMemory: MemoryAccount
    let memberMemory: MemoryAccount
    let groupCounts: PerLoop<Int> = PerLoop()
    let lags: PerLoop<[GroupLag]> = PerLoop()
    let evictable: PerLoop<[AbandonedOffsets]> = PerLoop()
    let evictedOffsets: SharedCounter = SharedCounter()

    package init(broker: Broker) {
        offsetMemory = MemoryAccount(limit: broker.config[GroupProperties.offsetsMemoryMaxBytes])
        memberMemory = MemoryAccount(limit: broker.config.memoryBudget[.groupMembers])
        let deletion: String = "Delete unused groups with 'needletail group delete'"
        broker.memory.add(
            .offsets, offsetMemory,
            (
                "commits of new offsets",
                "\(deletion), lower offsets.retention.minutes, or raise offsets.memory.max.bytes."
            ))
        broker.memory.add(
            .groupMembers, memberMemory,
            ("new groups or members", "\(deletion), stop unused consumers, or raise memory.budget.bytes."))
    }

    package func start(on services: DataServices) {
        let registry = services.loop.registry
        let groups = registry.add(
            GroupCoordinator(
                loop: services.loop, writer: services.writer, peers: services.peers, feature: self))
        registry.add(groups as any TransactionalOffsets)
        groups.runtime.start()
    }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        page.gauge(
            "broker_groups", "Consumer groups that this broker coordinates.", groupCounts.all.reduce(0, +))
        page.gauge(
            "broker_group_offsets_bytes",
            "Memory held by committed offsets; limited by offsets.memory.max.bytes.", offsetMemory.bytes)
        page.counter(
            "broker_group_offsets_evicted_total",
            "Offsets of abandoned groups that were removed because memory was low.", evictedOffsets.value)
        let all = lags.all.flatMap { $0 }
        let shown = (all.filter { $0.committed != nil } + all.filter { $0.committed == nil }).prefix(
            MetricsPage.seriesMax)
        func add(_ name: String, _ help: String, _ value: (GroupLag) -> some Numeric) {
            page.add(
                .gauge, name, help, by: ["group", "topic", "partition"],
                shown.map { ([$0.group, $0.topic, "\($0.partition)"], value($0)) })
        }
        add(
            "group_lag_records",
            "High watermark minus the group's committed offset, or minus the log start offset if that is higher.",
            \.records)
        add(
            "group_lag_seconds",
            "Age of the next record that the group has to read; 0 without lag, or if unknown. Open and aborted transactions do not count. Without a committed offset, only records since the group joined count."
        ) {
            Double($0.nextRecord.map { max(0, now.timestamp.milliseconds - max(0, $0.milliseconds)) } ?? 0)
                / 1000
        }
    }
}

extension PeerPurpose {
    static let groupLag: PeerPurpose = PeerPurpose("groupLag")
}
