import Admin
import HashTreeCollections
import Messages
import Metadata
import Partitions
import PlacementAdmin
import Vocabulary

/// Runs the operator's commands, one at a time, through the code that the command line uses. Some die half way.
final class CommandRunner {
    private unowned let cluster: Cluster
    private let simulation: SimulationOptions
    private let backups: BackupCommands
    private let redrives: RedriveCommands
    private var mirror: MirrorCommands?
    private let moves: BalanceCommands
    private let guards: GuardCommands
    private let files: ApplyCommands
    private var hasResetBucket: Bool = false

    private var world: World { cluster.world }
    private var options: TopicOptions { simulation.workload.topics }
    private var logs: [RecordLedger] { cluster.topics?.logs ?? [] }

    init(_ simulation: SimulationOptions, cluster: Cluster) {
        (self.simulation, self.cluster) = (simulation, cluster)
        (backups, redrives) = (BackupCommands(cluster: cluster), RedriveCommands(cluster: cluster))
        moves = BalanceCommands(cluster: cluster, properties: simulation.properties)
        guards = GuardCommands(cluster: cluster)
        files = ApplyCommands(cluster: cluster, replicas: simulation.workload.topics.replicas.upperBound)
    }

    /// Runs the cluster for at least that long.
    func run(forMs duration: Int64) {
        let (end, commands) = (world.now.adding(milliseconds: duration), options.actions.filter(\.isCommand))
        while world.failure == nil, let command = commands.randomElement(using: &world.workload) {
            let pauseMs = Int64(world.random(0...6 * options.operatorPauseMs))
            cluster.run(until: min(end, world.now.adding(milliseconds: pauseMs)))
            guard world.now < end else { return }
            let start = world.now
            world.note(.world, "COMMAND:", text: command.rawValue)
            if perform(command) { world.overlaps.mark(.action(command), from: start, to: world.now) }
        }
        cluster.run(until: end)
    }

    /// Completes what the faults have interrupted. Call after they have healed.
    func finish() {
        if logs.contains(where: { $0.exists && !$0.isCertain }) {
            cluster.require("a topic can be created again") { finishRecreation() ? nil : cluster.standing }
        }
        if cluster.store?.bucket.isLost == true {
            cluster.require("a lost bucket can be reset") { resetBucket() ? nil : cluster.standing }
        }
        moves.finish()
        backups.finish()
        redrives.finish()
        guards.finish()
        files.finish()
    }

    /// Call after the producers have stopped.
    func finishMirror() { mirror.take()?.finish() }

    /// - Returns: false if the command does not apply.
    private func perform(_ command: OperatorAction) -> Bool {
        switch command {
        case .drain, .rebalance: return moves.move(isDrain: command == .drain)
        case .status: checkStatus()
        case .canStop: return guards.checkStop()
        case .maintenance: return guards.changeMaintenance()
        case .deleteProtected: return guards.deleteProtectedTopic(replicas: options.replicas)
        case .apply: return files.apply()
        case .recreate: return recreate()
        case .restoreTopic: return backups.restoreTopic()
        case .verifyPoint: return backups.verifyPoint()
        case .disableTiering:
            guard backups.disableTiering() else { return false }
            // The journal may still have records whose positions the download has changed.
            if simulation.faults.kinds.contains(.kill) {
                cluster.onFault?(.kill(broker: world.random(1...cluster.nodes.count), ms: 100))
            }
        case .redrive: return redrives.redrive()
        case .promote where mirror?.promoteEarly() == true: break
        case .mirror, .promote:
            guard !logs.isEmpty, options.actions.contains(.mirror) else { return false }
            mirror = mirror ?? MirrorCommands(from: cluster, simulation)
            mirror?.mirror()
            return command == .mirror
        case .resetBucket:
            guard let store = cluster.store else { return false }
            if !store.bucket.isLost {
                guard !hasResetBucket, cluster.restoreSchedule.marker != nil, world.workload.once(in: 2)
                else { return false }
                loseBucket(store.bucket)
            }
            _ = resetBucket()
        default: invariantFailed("\(command) is not a command")
        }
        return true
    }

    // MARK: - Status

    /// The codes of the problems that `cluster status` reports. Nil if the command fails.
    static func status(of cluster: Cluster) -> [String]? {
        CommandSession.run(in: cluster) { ClusterDiagnosis(try StatusSurvey($0).facts).problems.map(\.code) }
    }

    private func checkStatus() {
        guard let before = cluster.newestImage,
            cluster.nodes.allSatisfy({
                $0.topology?.image.lastOffset ?? before.lastOffset == before.lastOffset
            }),
            Self.status(of: cluster) == [], let after = cluster.newestImage
        else { return }
        // Only what was wrong throughout the command must be reported.
        for (key, state) in before.partitions.sorted(by: { $0.key < $1.key })
        where after.partitions[key]?.partitionEpoch == state.partitionEpoch {
            guard state.leader == .none || !state.isMoving && state.isr.count < state.replicas.count else {
                continue
            }
            world.fail(
                "a clean status means a healthy cluster",
                "\(key) has leader \(state.leader) and ISR \(state.isr)")
        }
        for broker in before.brokersByID where broker.isFenced && after.brokers[broker.id] == broker {
            world.fail("a clean status means a healthy cluster", "broker \(broker.id) is fenced")
        }
    }

    // MARK: - Re-creating a topic

    private var deletedID: TopicID?

    private func recreate() -> Bool {
        if deletedID == nil {
            let candidates = logs.filter { $0.isCertain && $0.spec.isRecreated }
            guard let name = candidates.randomElement(using: &world.workload)?.topicName,
                let id = cluster.newestImage?.topicIDs[name]
            else { return false }
            deletedID = id
            for log in logs where log.topicName == name { log.beginUncertainty() }
        }
        _ = finishRecreation()
        return true
    }

    private func finishRecreation() -> Bool {
        let partitions = logs.filter { $0.exists && !$0.isCertain }
        guard let spec = partitions.first?.spec, let deletedID else { return true }
        // By id, so that a request which arrives late does not delete the new topic.
        var deletion = DeleteTopicsRequest()
        let topic = DeleteTopicsRequest.DeleteTopicState(topicId: deletedID)
        (deletion.topics, deletion.timeoutMs) = ([topic], 1000)
        let creation = TopicAdmin(cluster: cluster, replicas: options.replicas).creation(
            of: spec.name, partitions: spec.partitions.lowerBound, configs: spec.configs)
        _ = CommandSession.run(in: cluster) { session in
            _ = try session.call(deletion, versionMin: 6)
            _ = try session.call(creation)
        }
        // A broker with older metadata may still serve the old topic.
        func isKnown(to node: SimulatedNode) -> Bool {
            node.topology?.image.topicIDs[spec.name] ?? deletedID != deletedID
        }
        guard cluster.run(forMs: 500, isDone: { cluster.brokerNodes.allSatisfy(isKnown) }) else {
            return false
        }
        cluster.run(forMs: 100)
        for log in partitions {
            log.topicWasRecreated()
            if cluster.store?.bucket.isLost == false { cluster.limitGivenUpRecords(of: log) }
            if spec.isTiered { log.tieredSinceMs = world.wallClockMs }
        }
        self.deletedID = nil
        return true
    }

    // MARK: - A lost bucket

    private var lostMarker: UInt64?

    private func loseBucket(_ bucket: SimulatedBucket) {
        (hasResetBucket, lostMarker) = (true, cluster.restoreSchedule.marker)
        bucket.remove { _ in true }
        bucket.isLost = true
        cluster.store?.checksPoints = false
        backups.bucketWasLost()
        cluster.topics?.topicOperator.hasLostBucket = true
        for log in logs { cluster.willGiveUpRecords(of: log) }
    }

    private func resetBucket() -> Bool {
        let request = RestoreClusterRequest(force: true, resetsBucket: true)
        _ = CommandSession.run(in: cluster) { try $0.call(request, to: .any) }
        guard cluster.leader?.topology?.image.remote.schedule.marker ?? 0 != lostMarker,
            cluster.leader?.isUp == true, cluster.restoreSchedule.marker != lostMarker
        else { return false }
        cluster.store?.bucket.isLost = false
        for log in logs where cluster.topics?.topicOperator.isSwitchingTiering(of: log.topicName) != true {
            cluster.limitGivenUpRecords(of: log)
        }
        return true
    }
}
