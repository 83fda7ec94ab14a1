import Vocabulary

/// Runs tiered topics through faults, a lasting outage, unclean elections, a restore, and their deletion.
struct TieringScenario {
    private let steps: Operator
    private let store: SimulatedStore

    private var cluster: Cluster { steps.cluster }
    private var options: TieringOptions { steps.simulation.tiering }

    init(_ steps: Operator, store: SimulatedStore) { (self.steps, self.store) = (steps, store) }

    func run() -> TieringCoverage {
        var coverage = TieringCoverage()
        func phase(_ event: TieringEvent, _ body: () -> Void) {
            guard steps.world.failure == nil else { return }
            steps.world.note(.world, "PHASE:", text: "\(event)")
            body()
            coverage.count(event)
        }
        let workload = TieringWorkload(logs: createTopics(), steps.simulation, cluster: cluster)
        workload.requireProgress()
        workload.resume()
        if !steps.options.faults.isEmpty { steps.carryOutFaults() }
        steps.background.begin()
        cluster.run(forMs: steps.simulation.faultyMs)
        steps.background.heal()
        if options.hasLastingOutage { phase(.lastingOutage) { surviveOutage(workload) } }
        if let log = workload.logs.first(where: { $0.topic == .unclean }) {
            workload.requireProgress()
            phase(.uncleanElection, UncleanElection(of: log, steps).run)
        }
        workload.audit()
        workload.requireCollection()
        if options.restore == .none {
            phase(.emptyBucket, BucketCleanup(cluster: cluster).run)
        } else {
            phase(options.restore == .drill ? .drill : .disaster) { restore(workload) }
        }
        coverage.add(workload.coverage)
        return coverage
    }

    private func createTopics() -> [TieredLog] {
        steps.require("every broker starts") { cluster.nodes.allSatisfy(\.isUp) }
        let client = BlockingClient(cluster: cluster)
        return TieringOptions.Topic.allCases.filter(options.topics.contains).flatMap { topic in
            let admin = TopicAdmin(cluster: cluster, replicas: topic == .unclean ? 2...2 : 3...3)
            let configs =
                topic == .unclean
                ? ["min.insync.replicas": "1", "segment.ms": "300", "retention.ms": "-1"]
                : options.configs(of: topic)
            steps.require("tiered topics can be created") {
                client.perform {
                    if $0.isConnected(to: $0.home) {
                        admin.create(
                            topic.name, partitions: topic.partitions, configs: configs, $0, at: $0.home)
                    }
                }
                return cluster.state(of: topic.name) != nil
            }
            return (0..<topic.partitions).map {
                TieredLog(topic, partition: $0, retentionMs: options.retentionMs, world: steps.world)
            }
        }
    }

    /// Restarts, reassignments, writes and local reads must not need the store.
    private func surviveOutage(_ workload: TieringWorkload) {
        store.hold(steps.pick([.outage, .hang]))
        let node = steps.pick(cluster.nodes)
        steps.halt(node, by: steps.pick(Operator.Halt.allCases))
        steps.start(node)
        cluster.run(forMs: 3000)
        workload.requireProgress()
        workload.readUnuploaded()
        store.hold(nil)
    }

    private func restore(_ workload: TieringWorkload) {
        // Frequent commits are more likely to be in progress during the point.
        workload.resume(isSteady: true)
        cluster.run(forMs: 500)
        cluster.awaitRestorePoint()
        workload.resume()
        steps.background.begin()
        steps.wait(upToMs: steps.simulation.faultyMs / 2)
        if steps.world.failure == nil {
            RestoreScenario(of: steps, source: workload, bucket: store.bucket).run()
        }
    }
}
