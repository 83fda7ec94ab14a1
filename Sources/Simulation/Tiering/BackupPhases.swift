import Messages
import Metadata
import Vocabulary

/// What a run with an object store does after its random faults.
final class BackupPhases {
    private(set) var coverage: TieringCoverage = TieringCoverage()
    private let steps: Operator
    private let topics: TopicWorkload
    private let store: SimulatedStore

    private var cluster: Cluster { steps.cluster }
    private var options: TieringOptions { steps.simulation.tiering }

    init(_ steps: Operator, topics: TopicWorkload, store: SimulatedStore) {
        (self.steps, self.topics, self.store) = (steps, topics, store)
    }

    /// These need a cluster that is otherwise healthy. Its clients keep working.
    func runIncidents() {
        if let fault = options.lastingFault { phase(.lastingOutage) { survive(fault) } }
        guard let log = topics.logs.first(where: \.spec.isUnclean) else { return }
        topics.requireProgress()
        topics.requireFullISRs()
        phase(.uncleanElection, UncleanElection(of: log, steps).run)
    }

    /// Ends the run with a restore, or with the deletion of the topics.
    func end() {
        // A recovered cluster continues under a new history.
        if cluster.newestImage?.remote.sources.isEmpty == false { cluster.takeOverSources() }
        cluster.awaitRestorePoint()
        if let kind = options.standby {
            return phase(.standby) { StandbyIncident(kind, steps, topics: topics, store: store).run() }
        }
        let cleanup = BucketCleanup(cluster: cluster, logs: topics.logs)
        cleanup.requireCollection()
        let incidents = BucketIncidents(steps, topics: topics, store: store)
        if options.coldFetchBytes > 0 {
            phase(.coldRead) { incidents.readCold(fetchBytes: options.coldFetchBytes) }
        }
        switch options.restore {
        case .none:
            if options.losesObject { phase(.lostObject, incidents.loseObject) }
            phase(.emptyBucket) { cleanup.run(refusesDeletes: options.refusesDeletes) }
            if steps.simulation.store.backsUpByDefault { return }
            phase(.tieringDefault, BackupCommands(cluster: cluster).coverTopicsByDefault)
        case .clone: phase(.clone, incidents.clone)
        case .drill, .disaster: phase(options.restore == .drill ? .drill : .disaster, restore)
        }
    }

    private func phase(_ event: TieringEvent, _ body: () -> Void) {
        guard steps.world.failure == nil else { return }
        let start = steps.world.now
        steps.world.note(.world, "PHASE:", text: "\(event)")
        body()
        coverage.count(event)
        steps.world.overlaps.mark(.phase(event), from: start, to: steps.world.now)
    }

    /// Restarts, reassignments, writes and local reads must not need the store.
    private func survive(_ fault: StoreOptions.Fault) {
        store.hold(fault)
        let node = steps.pick(cluster.nodes)
        steps.halt(node, by: steps.pick(Operator.Halt.allCases))
        steps.start(node)
        cluster.run(forMs: fault == .throttle ? 8000 : 3000)
        topics.requireProgress()
        topics.readUnuploaded()
        if fault == .stuckPartitions {
            let before = cluster.restoreSchedule.newest?.time
            cluster.require("one partition does not stop the restore points", withinMs: 30_000) {
                cluster.restoreSchedule.newest?.time != before ? nil : "\(cluster.restoreSchedule)"
            }
        } else if fault != .throttle {
            cluster.require("a clean status means a healthy cluster", withinMs: 20_000, everyMs: 1000) {
                CommandRunner.status(of: cluster)?.isEmpty != false ? "the store has the fault \(fault)" : nil
            }
        }
        store.hold(nil)
    }

    private func restore() {
        let (state, cleanup) = (
            BackedUpState(of: cluster), BucketCleanup(cluster: cluster, logs: topics.logs)
        )
        // Frequent commits are more likely to be in progress during the point.
        topics.resume(isSteady: true)
        cluster.run(forMs: 500)
        // By true time, so that a wrong clock does not weaken the check.
        let floorMs = options.restoresEarlierPoint ? 0 : steps.world.wallClockMs
        cluster.awaitRestorePoint()
        let earlier = options.restoresEarlierPoint ? cluster.restoreSchedule.completeTime?.milliseconds : nil
        topics.resume()
        if options.lastingFault == .stuckPartitions, options.restore == .disaster {
            // The point to restore is then likely to be partial.
            store.hold(.stuckPartitions)
            cluster.run(forMs: 8000) { cluster.restoreSchedule.partial != nil }
            store.hold(nil)
        } else {
            steps.background.begin()
            steps.wait(upToMs: steps.simulation.faultyMs / 2)
        }
        guard steps.world.failure == nil else { return }
        if options.restore == .disaster { destroyOriginal() }
        let url = steps.pick([store.options.url, "s3://bucket/restored"])
        let restored = RestoredCluster(
            from: steps, at: url, brokers: options.restoredBrokers, beside: cluster)
        defer { restored.report(to: steps.world) }
        let pointMs = restored.restore(hasFaults: true, at: earlier)
        // Each has its lease before the original can move on.
        let trial = options.hasTrial ? startTrial(beside: restored.cluster) : nil
        if options.restore == .drill, restored.isRunning {
            deleteOriginalTopics(catchingUp: restored.cluster)
        }
        guard let logs = restored.check(against: topics, pointMs: max(pointMs, floorMs)) else { return }
        // A sole voter of a liveness run would doubt the new time for an hour.
        if options.restore == .drill, options.endsDrill, trial == nil, !steps.simulation.liveness.isEnabled {
            // The drill's world does not run any more, and the operator removes its own objects.
            store.bucket.remove { $0.hasPrefix("\(url)/\(restored.cluster.history ?? .zero)/") }
            cluster.setClocks(skewMs: 12 * FaultPlan.clockSkewMaxMs)
            return phase(.leaseExpiry) {
                cleanup.run(refusesDeletes: false)
                if steps.world.failure == nil { restored.checkExpiredLease() }
            }
        }
        destroyOriginal()
        if options.movesOriginal, trial == nil, url != store.options.url, restored.isRunning {
            restored.cluster.run(forMs: 10_000) { !store.hasLateRequests }
            store.bucket.move(from: store.options.url + "/", to: url + "/")
            coverage.count(.movedObjects)
        }
        restored.use(logs)
        state.check(in: restored.cluster, logs: logs)
        restored.cluster.run(forMs: 10_000) { !store.hasLateRequests }
        if let trial, restored.isRunning { return end(trial, beside: restored) }
        restored.cluster.takeOverSources()
        restored.audit()
        restored.cleanUp(refusesDeletes: options.refusesDeletes)
    }

    private func startTrial(beside other: Cluster) -> RestoredCluster {
        let trial = RestoredCluster(from: steps, at: "s3://bucket/trial", brokers: 1, beside: other)
        _ = trial.restore(hasFaults: false)
        trial.report(to: other.world)
        return trial
    }

    /// Both clusters are told that the original is gone. The trial's deletions must not reach the other's records.
    private func end(_ trial: RestoredCluster, beside restored: RestoredCluster) {
        let start = restored.cluster.world.now
        for one in [trial, restored].shuffled(using: &steps.world.faults) {
            trial.cluster.run(until: restored.cluster.world.now)
            one.cluster.takeOverSources()
            one.cluster.awaitRestorePoint()
        }
        trial.cluster.run(until: restored.cluster.world.now)
        BucketCleanup(cluster: trial.cluster, logs: topics.logs).deleteTopics()
        for _ in 0..<2 { trial.cluster.awaitRestorePoint() }
        trial.cluster.run(forMs: 1500)
        trial.report(to: restored.cluster.world)
        // Their caches would hide a deleted object.
        restored.cluster.restartAll()
        restored.audit()
        coverage.count(.trial)
        steps.world.overlaps.mark(.phase(.trial), from: start, to: restored.cluster.world.now)
        // As the manual says, the operator removes what the trial has left.
        let history = trial.cluster.newestImage?.history.map { "\($0.id)" } ?? "none"
        store.bucket.remove { $0.hasPrefix("s3://bucket/trial/") || $0.hasSuffix(history) }
        restored.cleanUp(refusesDeletes: options.refusesDeletes)
    }

    private func destroyOriginal() {
        for node in cluster.nodes { steps.halt(node, by: .power) }
        for client in cluster.kafkaClients { client.isQuiet = true }
        steps.background.heal()
    }

    /// Afterwards, only the lease keeps the restored objects.
    private func deleteOriginalTopics(catchingUp restored: Cluster) {
        steps.background.heal()
        topics.requireProgress()
        topics.stop()
        topics.audit()
        for log in topics.logs { log.exists = false }
        BucketCleanup(cluster: cluster, logs: topics.logs).deleteTopics()
        store.beginFaults()
        cluster.run(forMs: steps.simulation.faultyMs / 2)
        steps.background.heal()
        for _ in 0..<2 { cluster.awaitRestorePoint() }
        cluster.run(forMs: 1000)
        restored.run(until: steps.world.now)
    }
}
