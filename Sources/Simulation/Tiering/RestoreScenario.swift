import Messages
import Metadata
import SimulatedDisk
import Vocabulary

/// Restores a new cluster from the original's bucket under faults, checks it, and then uses it.
/// The new cluster has its own world, whose clock also drives the original's.
final class RestoreScenario {
    private static let stepMs: Int64 = 5

    private let original: Operator
    private let source: TieringWorkload
    private let options: SimulationOptions
    private let cluster: Cluster
    private let plan: FaultPlan
    private let client: BlockingClient

    private var world: World { cluster.world }

    init(of original: Operator, source: TieringWorkload, bucket: SimulatedBucket) {
        var options = original.simulation
        options.brokers = options.tiering.restoredBrokers
        (options.voters, options.hasSeparateControllers, options.inSyncMin) = (
            options.brokers < 3 ? 1 : 3, false, 1
        )
        if options.voters == 1 { options.faults.rotting = [] }
        options.store.url = original.pick([options.store.url, "s3://bucket/restored"])
        let world = World(seed: ~original.world.seed, brokers: options.brokers, now: original.world.now)
        world.trace.print = original.world.trace.print.map { print in { print("new " + $0) } }
        cluster = Cluster(world: world, network: options.network, workload: options.workload)
        plan = FaultPlan(options.faults, on: cluster)
        SimulatedBroker.build(cluster, options, bucket: bucket)
        (self.original, self.source, self.options, client) = (
            original, source, options, BlockingClient(cluster: cluster)
        )
    }

    func run() {
        if options.tiering.restore == .disaster { destroyOriginal() }
        advanceOriginal()
        cluster.inspect(everyMs: 250)
        for node in cluster.nodes {
            node.mayFail = false
            node.start()
        }
        cluster.require("a new cluster starts") { cluster.nodes.allSatisfy(\.isUp) ? nil : cluster.standing }
        plan.begin()
        world.after(microseconds: options.faultyMs * 500) { [unowned self] in plan.heal() }
        let pointMs = restore()
        if options.tiering.restore == .drill, world.failure == nil { deleteOriginalTopics() }
        if let logs = check(pointMs: pointMs) { use(logs) }
        original.world.mix("\(world.digest)".utf8)
        guard let failure = world.failure, original.world.failure == nil else { return }
        original.world.trace = world.trace
        original.world.fail(failure.rule, "in the restored cluster: \(failure.details)")
    }

    private func advanceOriginal() {
        original.cluster.run(until: world.now)
        if let failure = original.world.failure { world.fail(failure.rule, failure.details) }
        world.after(microseconds: Self.stepMs * 1000) { [unowned self] in advanceOriginal() }
    }

    private func destroyOriginal() {
        for node in original.cluster.nodes { original.halt(node, by: .power) }
        for client in original.cluster.kafkaClients { client.isQuiet = true }
        original.background.heal()
    }

    /// Afterwards, only the lease keeps the restored objects.
    private func deleteOriginalTopics() {
        original.background.heal()
        source.audit()
        BucketCleanup(cluster: original.cluster).deleteTopics()
        original.cluster.store?.beginFaults()
        original.cluster.run(forMs: options.faultyMs / 2)
        original.background.heal()
        for _ in 0..<2 { original.cluster.awaitRestorePoint() }
        original.cluster.run(forMs: 1000)
        cluster.run(until: original.world.now)
    }

    /// - Returns: a time that the restore point is not older than.
    private func restore() -> Int64 {
        var request = RestoreClusterRequest()
        request.url = original.simulation.store.url
        var pointMs: Int64 = 0
        for isDryRun in [true, false] {
            request.validateOnly = isDryRun
            cluster.require("a cluster can be restored", withinMs: 60_000) {
                let response = client.call(request, version: 0)
                world.note(.world, "RESTORE:", text: response.map { "\($0)" } ?? "no response")
                if let response, response.errorCode == 0 {
                    pointMs = response.timestamp
                    return nil
                }
                // An attempt whose response was lost may have succeeded.
                let isRestored =
                    cluster.newestImage?.remote.sources.isEmpty == false
                    && cluster.restoreSchedule.restoring == nil
                return isRestored ? nil : response?.errorMessage ?? cluster.standing
            }
        }
        return pointMs
    }

    /// - Returns: the models of the restored partitions, or nil after a failure.
    private func check(pointMs: Int64) -> [TieredLog]? {
        let scanner = LogScanner(cluster: cluster)
        let partitions = source.logs.shuffled(using: &world.workload).map { log in
            cluster.require("a restored partition has a leader") {
                cluster.leader(of: log.id) == nil ? "\(log.id)" : nil
            }
            return (
                log: log,
                restored: scanner.scan(log, reaching: cluster.remoteLog(of: log.id)?.restoredEnd.value ?? 0)
            )
        }
        original.cluster.run(until: world.now)
        let checker = RestoreChecker(partitions, pointMs: pointMs)
        world.check("the point of \(pointMs - world.wallClockMs(at: Instant(nanoseconds: 0))) ms") {
            () throws(Violation) in
            try checker.checkRecords()
            if let committer = source.committer {
                try checker.check(position: position(in: committer.log.id), of: committer)
            }
        }
        guard world.failure == nil else { return nil }
        return partitions.map { TieredLog($0.log, restoredAs: $0.restored, world: world) }.sorted {
            ($0.topicName, $0.partition) < ($1.topicName, $1.partition)
        }
    }

    private func position(in id: TopicPartition) -> Int64 {
        var topic = OffsetFetchRequest.OffsetFetchRequestTopic()
        (topic.name, topic.partitionIndexes) = (id.topic, [id.partition])
        var request = OffsetFetchRequest()
        (request.groupId, request.topics) = (PositionCommitter.group, [topic])
        var position: Int64 = -1
        cluster.require("a restored group has a coordinator") {
            guard let response = client.call(request, version: 7), response.errorCode == 0,
                let found = response.topics.first?.partitions.first, found.errorCode == 0
            else { return cluster.standing }
            position = found.committedOffset
            return nil
        }
        return position
    }

    private func use(_ logs: [TieredLog]) {
        destroyOriginal()
        let workload = TieringWorkload(logs: logs, options, cluster: cluster)
        plan.begin()
        cluster.run(forMs: options.faultyMs / 2)
        plan.heal()
        cluster.run(forMs: 10_000) { original.cluster.store?.hasLateRequests != true }
        var request = RestoreClusterRequest()
        (request.originalIsGone, request.force) = (true, true)
        cluster.require("a restored cluster takes over the original's objects") {
            let response = client.call(request, version: 0)
            return response?.errorCode == 0 ? nil : response?.errorMessage ?? cluster.standing
        }
        cluster.awaitRestorePoint()
        workload.audit()
        BucketCleanup(cluster: cluster).run()
    }
}
