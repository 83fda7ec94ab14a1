/// A feature counts as used only while its clients succeed, or brokers are seen to apply it.
package enum Feature: CaseIterable, Sendable {
    case znodes, topicChanges, groups, transactions, queues, compaction, retention, uploads, remoteReads
    case schemas, acls, closedLogs, forwarding, separateControllers, applications
}

/// Marks the features that have made progress since the last look.
struct FeatureWatch {
    private var last: [Feature: Int] = [:]

    mutating func look(at cluster: Cluster) {
        for feature in Feature.allCases {
            let count = progress(of: feature, in: cluster)
            guard count > last.updateValue(count, forKey: feature) ?? 0 else { continue }
            cluster.world.overlaps.mark(.feature(feature), at: cluster.world.now)
        }
    }

    private func progress(of feature: Feature, in cluster: Cluster) -> Int {
        let (kafka, logs) = (cluster.kafka.counters, cluster.topics?.logs ?? [])
        func total(_ event: CompactionEvent) -> Int { logs.reduce(0) { $0 + $1.coverage[event] } }
        return switch feature {
        case .znodes: cluster.workload.counters.written
        case .topicChanges: kafka.created + kafka.deleted
        case .groups: Int(cluster.kafka.group.committed.values.reduce(0, +))
        case .transactions: kafka.transactions + total(.commit)
        case .queues: cluster.shares?.deliveryCount ?? 0
        case .compaction: total(.recordCompacted)
        case .retention: Int(logs.reduce(0) { $0 + ($1.highestStart > $1.loss.start ? $1.highestStart : 0) })
        case .uploads: cluster.store?.bucket.uploads.count ?? 0
        case .remoteReads: cluster.topics?.coverage[.remoteRead] ?? 0
        case .schemas: cluster.schemas?.registeredCount ?? 0
        case .acls:
            cluster.access.map { $0.checker.coverage.allowedWrites + $0.checker.coverage.deniedWrites } ?? 0
        case .closedLogs: (last[feature] ?? 0) + cluster.nodes.reduce(0) { $0 + $1.closedLogCount }
        case .forwarding:
            cluster.kafka.options.isBalanced ? kafka.produced + (cluster.shares?.deliveryCount ?? 0) : 0
        case .applications: cluster.applications?.progress ?? 0
        case .separateControllers:
            cluster.controllerOnlyCount > 0
                ? logs.reduce(kafka.answered + cluster.workload.counters.written) { $0 + Int($1.end) } : 0
        }
    }
}
