import Client
import Messages
import Metadata
import RemoteLog
import Vocabulary

/// A new cluster that is restored from the original's bucket.
final class RestoredCluster {
    private let second: SecondCluster
    private let original: Operator
    private let older: Cluster
    private let options: SimulationOptions
    private let client: BlockingClient

    var cluster: Cluster { second.cluster }
    var isRunning: Bool { world.failure == nil }
    private var world: World { cluster.world }
    private var plan: FaultPlan { second.plan }

    init(from original: Operator, at url: String, brokers: Int, beside older: Cluster) {
        var options = original.simulation.resized(toBrokers: brokers)
        options.store.url = url
        options.workload.topics.actions.removeAll { $0 == .switchTiering }
        second = SecondCluster("the cluster at \(url)", options, beside: older)
        (self.original, self.older, self.options) = (original, older, options)
        client = BlockingClient(cluster: second.cluster)
    }

    func report(to other: World) { second.report(to: other) }

    /// Starts the brokers, and runs `cluster restore` until it succeeds.
    /// - Parameter time: of the point to restore, unless that has expired. Nil for the newest.
    /// - Returns: a time that the restore point is not older than.
    func restore(hasFaults: Bool, at time: Int64? = nil) -> Int64 {
        second.start()
        if hasFaults {
            plan.begin()
            world.after(microseconds: options.faultyMs * 500) { [unowned self] in plan.heal() }
        }
        var (request, pointMs) = (RestoreClusterRequest(), Int64(0))
        (request.url, request.history) = (original.simulation.store.url, original.cluster.history ?? .zero)
        request.timestamp = time ?? -1
        for isDryRun in [true, false] {
            request.validateOnly = isDryRun
            cluster.require("a cluster can be restored", withinMs: 120_000) {
                // A restore lists the bucket, which can take hundreds of short pages.
                let response = client.call(request, version: 1, patienceMs: 30_000)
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
                try checker.check(position: committer.position(in: cluster, client), of: committer)
            }
        }
        guard isRunning else { return nil }
        return partitions.map { RecordLedger($0.log, restoredAs: $0.restored, world: world) }.sorted {
            $0.id < $1.id
        }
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

    /// The drill returns after the original has deleted its restore point.
    func checkExpiredLease() {
        guard let source = cluster.newestImage?.remote.sources.last, let point = source.point,
            cluster.storedPoint(point, of: source.history, at: original.simulation.store.url) == nil
        else { return }
        cluster.restartAll()
        cluster.require("a drill says that its lease has expired", everyMs: 1000) {
            CommandRunner.status(of: cluster)?.contains("expired_lease") == true ? nil : cluster.standing
        }
    }

    func cleanUp(refusesDeletes: Bool) {
        BucketCleanup(cluster: cluster, logs: cluster.topics?.logs ?? []).run(refusesDeletes: refusesDeletes)
    }
}
