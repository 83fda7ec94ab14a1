import Vocabulary

/// Combines compaction, codecs, transactions, deletion and replica movement on the same partitions.
final class CompactionWorkload {
    private unowned let cluster: Cluster
    private let options: CompactionOptions
    private let models: [PartitionModel]
    private let checkers: [CompactionChecker]
    private let admin: CompactionAdmin
    private let producers: [ModelProducer]
    private let clients: [KafkaClient]

    private var world: World { cluster.world }

    /// Adds its clients to the cluster.
    init(_ options: CompactionOptions, cluster: Cluster) {
        self.cluster = cluster
        self.options = options
        let policies = CompactionOptions.Policy.allCases.filter(options.policies.contains)
        let models = policies.map { PartitionModel($0, options: options) }
        self.models = models
        checkers = models.map {
            CompactionChecker($0, cluster: cluster, deleteRetentionMs: options.deleteRetentionMs)
        }
        admin = CompactionAdmin(models: models, cluster: cluster, options: options)
        producers = ModelProducer.all(
            named: "keyed", transactional: options.transactionalProducers,
            targets: models.map { KeyedTopic($0, world: cluster.world) }, cluster: cluster,
            pauseMs: options.pauseMs)
        let drivers: [any ClientDriver] = [admin] + producers
        clients = drivers.map(cluster.addKafkaClient(drivenBy:))
    }

    var coverage: [CompactionOptions.Policy: CompactionCoverage] {
        Dictionary(uniqueKeysWithValues: models.map { ($0.policy, $0.coverage) })
    }

    func checkInSyncReplicas() { for checker in checkers { checker.checkInSyncReplicas() } }

    func storageChanged() { for model in models { model.forgetDeletions() } }

    /// Runs until the topics exist, so that the faults have something to hit.
    func awaitTopics() {
        cluster.require("compacted topics can be created") { admin.isSetUp ? nil : cluster.standing }
    }

    /// After the faults, every producer must succeed once more. Then all stop, whatever they have open.
    func stopClients() {
        let since = world.now
        for client in clients { client.isSteady = true }
        cluster.require("every producer of a compacted topic is served") {
            producers.firstIndex { $0.succeededAt <= since }.map {
                "producer \($0): \(cluster.standing)"
            }
        }
        for client in clients { client.isQuiet = true }
    }

    /// Checks all replicas of the idle partitions, until compaction has nothing left to remove.
    func checkAllReplicas() {
        cluster.require(
            "every replica is in sync and its last stable offset reaches the log end", withinMs: 60_000
        ) {
            checkers.compactMap(\.unsettledReplica).first
        }
        cluster.require("idle partitions are fully compacted", everyMs: 1500) {
            let pending = checkers.compactMap { $0.checkSettledReplicas() }
            // A clock that ran ahead may have set the delete horizons.
            for node in cluster.nodes where options.hasClockSkew {
                node.clockSkewMs = FaultPlan.clockSkewMaxMs
            }
            return pending.first
        }
    }
}
