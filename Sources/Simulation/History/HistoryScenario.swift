import Admin
import BalancingAdmin
import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import PlacementAdmin
import SimulatedDisk
import Vocabulary

/// Runs a cluster through losses, returns, replacements and planned changes, and checks that its healing is safe:
/// no disk fills, the voters are replaced, planned changes lose nothing, and a steady load settles.
final class HistoryScenario {
    private static let topics: [String] = ["a", "b", "c", "d"]
    private static let partitionCount: Int32 = 3
    private static let waitMs: Int64 = 120_000

    private unowned let cluster: Cluster
    private let options: HistoryOptions
    private let steps: Operator
    private let producer: DailyProducer
    private var returning: [BrokerID] = []

    private var world: World { cluster.world }
    private var image: ClusterImage { cluster.newestImage ?? ClusterImage() }
    private var voters: [BrokerID] { cluster.leader?.probe?.voterIDs ?? [] }
    private var placement: [[BrokerID]] { image.partitions { _, _ in true }.map(\.value.targetReplicas) }

    init(_ steps: Operator) {
        (self.steps, cluster, options) = (steps, steps.cluster, steps.simulation.history)
        let partitions = Self.topics.flatMap { name in
            (0..<Self.partitionCount).map { TopicPartition(topic: name, partition: $0) }
        }
        producer = DailyProducer(partitions, batchBytes: options.batchBytes, cluster: cluster)
    }

    func run() {
        if options.fullPercent > 0 { limitDisks() }
        createTopics()
        let clients: [KafkaClient] = (0..<2).map { _ in cluster.addKafkaClient(drivenBy: producer) }
        for client in clients { client.start() }
        // The logs grow to their full size.
        if options.fullPercent > 0 { cluster.run(forMs: 3 * HistoryOptions.dayMs) }
        for episode in options.episodes where world.failure == nil {
            world.note(.world, "EPISODE:", text: episode.rawValue)
            let acknowledged: Int = producer.acknowledgedCount
            play(episode)
            awaitHealth()
            if producer.acknowledgedCount == acknowledged {
                world.fail("producers make progress", episode.rawValue)
            }
        }
        for client in clients { client.isQuiet = true }
    }

    private func createTopics() {
        cluster.require("all brokers start") { cluster.isHealthy ? nil : cluster.standing }
        cluster.noteLedgerTopics(Self.topics.map { TopicSpec($0) })
        let configs = [
            ("retention.ms", "\(2 * HistoryOptions.dayMs)"), ("segment.ms", "\(HistoryOptions.dayMs / 2)"),
        ]
        for name in Self.topics {
            let request = TopicAdmin(cluster: cluster, replicas: 3...3).creation(
                of: name, partitions: Self.partitionCount, configs: configs)
            CommandSession.require("a topic can be created", in: cluster) { try $0.call(request) }
        }
        awaitHealth()
    }

    /// The logs take about 16,500 batches over all brokers, so without automatic moves no disk would fill.
    private func limitDisks() {
        let peak = Int64(16_500 * options.batchBytes / cluster.nodes.count)
        for node in cluster.nodes {
            node.disks[1].setCapacity(peak * 100 / options.fullPercent)
            node.didLog = { [world, unowned self, unowned node] line in
                guard line.message.hasSuffix("full; rejecting writes to it."), !isOnlyCatchingUp(node) else {
                    return
                }
                world.fail("automatic moves fill no disk", "broker \(node.number): \(line.message)")
            }
        }
    }

    /// After two losses, a node copies more than a day of records before it deletes those that expired meanwhile.
    /// That is no move, and `awaitHealth` requires the node to recover.
    private func isOnlyCatchingUp(_ node: SimulatedNode) -> Bool {
        returning.contains(node.id) && !image.partitions.contains { $1.adding.contains(node.id) }
    }

    private func play(_ episode: HistoryOptions.Episode) {
        let node: SimulatedNode = steps.pick(cluster.nodes)
        switch episode {
        case .loss:
            lose(node)
            awaitRepair(without: [node])
            bringBack(node)
        case .twoLosses:
            var lost: [SimulatedNode] = []
            for _ in 0..<2 where !voters.isEmpty {
                lost.append(cluster.node(Int(steps.pick(voters).value)))
                lose(lost[lost.count - 1])
                awaitRepair(without: lost)
            }
            // Not both with new disks: a partition may have had no room for a repair.
            returning = lost.map(\.id)
            for node in lost { steps.start(node) }
            awaitHealth()
            returning = []
        case .lateReturn:
            lose(node)
            steps.wait(upToMs: 2000)
            steps.start(node)
        case .maintenance: maintain(node)
        case .restart:
            steps.stopCleanly(node)
            steps.wait(upToMs: 2000)
            steps.start(node)
        case .drain: drain(node)
        case .quiet:
            checkSettling()
            checkSharedSlowness()
        }
    }

    // MARK: - Losses

    private func lose(_ node: SimulatedNode) {
        producer.brokerCrashed()
        steps.halt(node, by: steps.pick([.kill, .power]))
        cluster.require("an absent node becomes lost") {
            image.state(ofNode: node.id) == .lost ? nil : cluster.standing
        }
    }

    private func awaitRepair(without lost: [SimulatedNode]) {
        cluster.require("lost voters are replaced") {
            voters.count == 3 && !lost.contains { voters.contains($0.id) } ? nil : "the voters are \(voters)"
        }
        cluster.run(forMs: 3000)
        awaitIdleBalancer()
        guard options.fullPercent <= 35, !options.hasRacks, lost.count == 1 else { return }
        cluster.require("replicas are replaced where there is room", withinMs: Self.waitMs) {
            placement.contains { $0.contains(lost[0].id) } ? "\(placement)" : nil
        }
    }

    private func bringBack(_ node: SimulatedNode) {
        let choice: Int = steps.pick([0, 1, 2])
        if choice == 2 {
            CommandSession.require("a node can be unregistered", in: cluster) {
                try $0.call(UnregisterBrokerRequest(brokerId: node.id.value))
            }
            cluster.require("an unregistered node is retired") {
                image.state(ofNode: node.id) == .retired ? nil : ""
            }
        }
        if choice > 0 {
            cluster.storageChanged(on: node)
            for disk in node.disks { disk.wipe() }
            Volumes.format(node, initialVoters: 0)
        }
        steps.start(node)
    }

    // MARK: - Planned changes

    /// Its followers are behind when their turn to lead comes.
    private func delayReplication(from node: SimulatedNode) {
        guard cluster.leader !== node else { return }
        for other in cluster.nodes where other !== node && other !== cluster.leader {
            let path = NetworkPath(from: .broker(node.number), to: .broker(other.number))
            cluster.network.block(path)
            world.after(microseconds: 600_000) { [unowned cluster] in cluster.network.unblock(path) }
        }
        cluster.run(forMs: 300)
    }

    private func maintain(_ node: SimulatedNode) {
        delayReplication(from: node)
        cluster.require("a maintenance can start") {
            let outcome = CommandSession.run(in: cluster) {
                try NodeMaintenance(of: node.id.value, $0).start(forMs: 3_600_000, check: .strict)
            }
            if case .started = outcome { return nil }
            return String(describing: outcome)
        }
        cluster.require("a node in maintenance leads nothing", withinMs: 5000) {
            cluster.leader === node || image.partitions.values.contains { $0.leader == node.id }
                ? cluster.standing : nil
        }
        steps.stopCleanly(node)
        awaitIdleBalancer()
        cluster.require("the quorum has a leader") { voters.isEmpty ? cluster.standing : nil }
        let before = (placement.map { $0.contains(node.id) }, voters.contains(node.id))
        cluster.run(forMs: 2 * HistoryOptions.brokerTimeoutMs)
        if before != (placement.map { $0.contains(node.id) }, voters.contains(node.id)) {
            world.fail(
                "a node in maintenance keeps its replicas and its vote", "\(placement), voters \(voters)")
        }
        steps.start(node)
        CommandSession.require("a maintenance can end", in: cluster) {
            try NodeMaintenance(of: node.id.value, $0).end()
        }
        cluster.require("leaderships return after a maintenance") {
            image.partitions.values.contains { $0.replicas[0] == node.id && $0.leader != node.id }
                ? "\(placement)" : nil
        }
    }

    /// The drain may fail for lack of room.
    private func drain(_ node: SimulatedNode) {
        CommandSession.require("a drain ends", in: cluster) { session in
            let job = try BalanceJob(
                BalanceIntent(.drain(node.id), bytesPerSecond: nil, parallel: 4), session)
            try MoveOperations(session).cordon(node.id.value)
            try job.start()
            while try job.poll()?.isRunning == true { try session.pause() }
        }
        if image.state(ofNode: node.id) != .draining {
            world.fail("a drained node is draining", "\(node.id)")
        }
        CommandSession.require("a drain can be undone", in: cluster) {
            try MoveOperations($0).cordon(node.id.value, false)
        }
    }

    // MARK: - Steady states

    private func checkSettling() {
        // Longer than a rest, and than a swing of the traffic.
        cluster.run(forMs: 3 * HistoryOptions.dayMs)
        awaitIdleBalancer()
        var (seen, changes) = (placement, 0)
        for _ in 0..<4 * HistoryOptions.dayMs / 250 {
            cluster.run(forMs: 250)
            changes += zip(exchange(&seen, with: placement), seen).count { $0 != $1 }
        }
        guard changes > 2 else { return }
        world.fail(
            "a steady load settles",
            "\(changes) of \(seen.count) partitions moved: \(image.nodes.actions.suffix(4))")
    }

    private func checkSharedSlowness() {
        func displaced() -> Int {
            image.partitions.values.count { !$0.isMoving && $0.leader != $0.replicas[0] }
        }
        let before: Int = displaced()
        for node in cluster.nodes { node.syncLatency = 590_000...610_000 }
        cluster.run(forMs: 15_000)
        if !image.demotions.isEmpty || displaced() > before + 1 {
            world.fail(
                "trouble that all share moves nothing",
                "\(displaced()) leaders are displaced; \(image.demotions)")
        }
        for node in cluster.nodes { node.syncLatency = node.usualSyncLatency }
        cluster.require("disks are trusted again") {
            image.brokers.values.allSatisfy(\.strainedDirectories.isEmpty) ? nil : cluster.standing
        }
    }

    private func awaitIdleBalancer() {
        cluster.require("the balancer's moves end", withinMs: Self.waitMs) {
            image.balancer.moves.isEmpty ? nil : "\(image.balancer.moves)"
        }
    }

    private func awaitHealth() {
        cluster.require("the cluster is whole again", withinMs: Self.waitMs) {
            cluster.isHealthy ? nil : cluster.standing
        }
        cluster.require("three voters are spread over the racks") {
            let racks = Set(voters.map { options.rack(of: Int($0.value)) ?? "\($0)" })
            return voters.count == 3 && racks.count == 3 && image.nodes.wantedVoters == 0
                ? nil : "the voters are \(voters)"
        }
        cluster.run(forMs: 3000)
    }
}
