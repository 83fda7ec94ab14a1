import Client
import Messages
import Metadata
import RemoteLog
import Vocabulary

/// A new cluster that is restored from the original's bucket. It has its own world, whose clock also drives that of
/// an older cluster.
final class RestoredCluster {
    private static let stepMs: Int64 = 5

    let cluster: Cluster
    private let original: Operator
    private let older: Cluster
    private let options: SimulationOptions
    private let plan: FaultPlan
    private let client: BlockingClient

    private var world: World { cluster.world }
    var isRunning: Bool { world.failure == nil }

    init(from original: Operator, at url: String, brokers: Int, beside older: Cluster) {
        var options = original.simulation
        (options.brokers, options.voters) = (brokers, brokers < 3 ? 1 : 3)
        (options.hasSeparateControllers, options.inSyncMin, options.liveness.isEnabled) = (false, 1, false)
        options.faults.rotting = Array(options.faults.rotting.filter { $0 <= 3 }.prefix(options.voters / 2))
        options.store.url = url
        options.workload.topics.actions.removeAll { $0 == .switchTiering }
        let world = World(
            seed: older.world.seed ^ older.world.digest.value, brokers: brokers, now: older.world.now)
        world.trace.print = older.world.trace.print.map { print in { print("new " + $0) } }
        cluster = Cluster(world: world, network: options.network, workload: options.workload)
        plan = FaultPlan(options.faults, on: cluster)
        SimulatedBroker.addNodes(to: cluster, options, bucket: original.cluster.store!.bucket)
        (self.original, self.older, self.options) = (original, older, options)
        client = BlockingClient(cluster: cluster)
    }

    /// Passes on its failure, its digest and its coverage.
    func report(to other: World) {
        other.mix("\(world.digest)".utf8)
        other.overlaps.add(world.overlaps)
        guard let failure = world.failure, other.failure == nil else { return }
        other.trace = world.trace
        other.fail(failure.rule, "in the cluster at \(options.store.url): \(failure.details)")
    }

    private func advanceOlder() {
        older.run(until: world.now)
        if let failure = older.world.failure { world.fail(failure.rule, failure.details) }
        world.after(microseconds: Self.stepMs * 1000) { [unowned self] in advanceOlder() }
    }

    /// Starts the brokers, and runs `cluster restore` until it succeeds.
    /// - Parameter time: of the point to restore, unless that has expired. Nil for the newest.
    /// - Returns: a time that the restore point is not older than.
    func restore(hasFaults: Bool, at time: Int64? = nil) -> Int64 {
        advanceOlder()
        cluster.inspect(everyMs: 250)
        for node in cluster.nodes {
            node.mayFail = false
            node.start()
        }
        cluster.require("a new cluster starts") { cluster.nodes.allSatisfy(\.isUp) ? nil : cluster.standing }
        if hasFaults {
            plan.begin()
            world.after(microseconds: options.faultyMs * 500) { [unowned self] in plan.heal() }
        }
        var (request, pointMs) = (RestoreClusterRequest(), Int64(0))
        (request.url, request.history) = (original.simulation.store.url, original.cluster.history ?? .zero)
        request.timestamp = time ?? -1
        for isDryRun in [true, false] {
            request.validateOnly = isDryRun
            cluster.require("a cluster can be restored", withinMs: 60_000) {
                let response = client.call(request, version: 1)
                if let code = response.map({ ErrorCode.of($0.errorCode) }),
                    code == .resourceNotFound || code == .policyViolation
                        || code == .kafkaStorageError && isDryRun
                {
                    request.timestamp = -1
                }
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
        // The time is that of the controller's clock.
        return pointMs - original.cluster.pastSkewsMs.upperBound
    }

    /// Compares the partitions that the point must hold with the original's ledgers.
    /// - Returns: the ledgers of the restored partitions, or nil after a failure.
    func check(against source: TopicWorkload, pointMs: Int64) -> [RecordLedger]? {
        let scanner = LogScanner(cluster: cluster)
        let origin = cluster.newestImage?.remote.sources.last
        let stored = origin.flatMap {
            cluster.storedPoint($0.point ?? "", of: $0.history, at: original.simulation.store.url)
        }
        let behind = stored?.behind ?? [:]
        let covered = source.logs.filter {
            $0.tieredSinceMs ?? .max < max(pointMs, 1) && behind[$0.id] != .firstUpload
        }
        var partitions: [(log: RecordLedger, restored: FetchedRange)] = []
        for log in covered.shuffled(using: &world.workload) {
            // The topic may have grown after the point.
            if log.isAddedLater, log.entries.allSatisfy({ $0.confirmedAtMs >= pointMs }) { continue }
            cluster.require("a restored partition has a leader") {
                cluster.leader(of: log.id) == nil ? "\(log.id)" : nil
            }
            let end = cluster.remoteLog(of: log.id)?.restoredEnd.value ?? 0
            partitions.append((log, scanner.scan(log, reaching: end)))
        }
        older.run(until: world.now)
        // The original's operator may have turned tiering off meanwhile.
        partitions.removeAll { $0.log.tieredSinceMs ?? .max >= max(pointMs, 1) }
        let checker = RestoreChecker(partitions, pointMs: pointMs, behind: Set(behind.keys))
        world.check("the point of \(pointMs - world.wallClockMs(at: Instant(nanoseconds: 0))) ms") {
            () throws(Violation) in
            try checker.checkRecords()
            if let committer = source.committer, partitions.contains(where: { $0.log === committer.log }) {
                try checker.check(position: position(in: committer.log.id), of: committer)
            }
        }
        guard isRunning else { return nil }
        return partitions.map { RecordLedger($0.log, restoredAs: $0.restored, world: world) }.sorted {
            $0.id < $1.id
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

    /// Runs the ledger's clients, under faults.
    func use(_ logs: [RecordLedger]) {
        let topics = TopicWorkload(logs: logs, others: [], options.workload.topics, cluster: cluster)
        cluster.topics = topics
        topics.resume()
        plan.begin()
        cluster.run(forMs: options.faultyMs / 2)
        plan.heal()
    }

    func audit() {
        guard let topics = cluster.topics else { return }
        topics.requireProgress()
        topics.stop()
        cluster.awaitRestorePoint()
        topics.audit()
        cluster.verifyLogs()
    }

    func cleanUp(refusesDeletes: Bool) {
        BucketCleanup(cluster: cluster, logs: cluster.topics?.logs ?? []).run(refusesDeletes: refusesDeletes)
    }
}
