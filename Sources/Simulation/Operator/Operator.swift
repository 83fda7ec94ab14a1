import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Replicas
import SimulatedDisk
import Vocabulary

/// The steps that operator faults are made of. Each runs the cluster until it is done.
struct Operator {
    enum Halt: CaseIterable { case stop, kill, power }

    let cluster: Cluster
    /// The run's other faults, which a scenario turns on and off.
    let background: FaultPlan
    let simulation: SimulationOptions

    var world: World { cluster.world }
    var options: OperatorOptions { simulation.faults.operations }

    func carryOutFaults() {
        for fault in options.faults {
            cluster.run(forMs: options.loadMs)
            guard world.failure == nil else { return }
            world.note(.world, "OPERATOR:", text: fault.rawValue)
            let start = world.now
            switch fault {
            case .upgrade: finalizeUpgrade()
            case .newAddresses: changeAddresses()
            case .majorityLoss: MajorityLoss(self).run()
            case .lateWitness: StorageIncident(fault, self).runWithLateWitness()
            default: StorageIncident(fault, self).run()
            }
            awaitRepair()
            world.overlaps.mark(.fault(fault.rawValue), from: start, to: world.now)
        }
    }

    // MARK: - Steps

    func pick<Choice>(_ choices: [Choice]) -> Choice { choices.randomElement(using: &world.faults)! }

    func wait(upToMs limit: Int64) { cluster.run(forMs: Int64.random(in: 0...limit, using: &world.faults)) }

    /// Takes a broker down and keeps it down until `start`.
    func halt(_ node: SimulatedNode, by halt: Halt) {
        node.isHeldDown = true
        if halt == .stop {
            node.resume()
            node.stop()
            cluster.run(forMs: 3000) { node.state == .stopped }
        }
        node.crash(halt == .power ? .power : .process)
    }

    /// Like `halt`, after the broker has handed over its partitions.
    func stopCleanly(_ node: SimulatedNode) {
        guard node.state == .running else { return }
        node.post(.control(StopNotice()))
        cluster.require("a broker hands over before it stops", everyMs: 2) {
            node.hasHandedOver ? nil : cluster.standing
        }
        halt(node, by: .stop)
    }

    func start(_ node: SimulatedNode) {
        node.isHeldDown = false
        if world.failure == nil { node.start() }
    }

    func start(_ nodes: [SimulatedNode], gapMaxMs: Int64) {
        for node in nodes {
            if node !== nodes.first { wait(upToMs: gapMaxMs) }
            start(node)
        }
    }

    /// Starts a broker that must refuse to run, and leaves it down.
    func expectRefusal(of node: SimulatedNode, _ rule: String) {
        node.mayFail = true
        start(node)
        node.isHeldDown = true
        require(rule, withinMs: 10_000) { node.state == .stopped }
        node.mayFail = false
    }

    /// Pauses Kafka's clients until the repair, and lets followers learn the last high watermark.
    func pauseKafkaClients() {
        for client in cluster.kafkaClients { client.isQuiet = true }
        cluster.run(forMs: 7000) { cluster.kafkaClients.allSatisfy(\.isAnswered) }
        cluster.run(forMs: 1200)
    }

    /// Fails the run unless the condition comes true in time. The condition may itself run the cluster.
    func require(_ rule: String, withinMs: Int64 = 60_000, everyMs: Int64 = 20, _ isMet: () -> Bool) {
        let deadline = world.now.adding(milliseconds: withinMs)
        while world.failure == nil, !isMet() {
            if world.now >= deadline { world.fail(rule, "not within \(withinMs) ms: \(cluster.standing)") }
            cluster.run(forMs: everyMs)
        }
    }

    /// Ends all other faults, and waits until every replica is in sync and every voter has its vote.
    func awaitRepair() {
        guard world.failure == nil else { return }
        background.heal()
        require("every broker repairs itself") { cluster.isHealthy }
        let voters = Array(cluster.nodes.prefix(simulation.voters))
        require("every voter has its vote", withinMs: 15_000, everyMs: 200) { areVoters(voters) }
        for node in cluster.nodes { node.mayLackRecords = false }
        cluster.verifyLogs()
        for client in cluster.kafkaClients where client.isQuiet {
            client.isQuiet = false
            client.wakeNow()
        }
    }

    /// Whether DescribeQuorum lists exactly these brokers, under their present directory ids.
    func areVoters(_ nodes: [SimulatedNode]) -> Bool {
        let topic = DescribeQuorumRequest.TopicData(
            topicName: TopicName.clusterMetadata, partitions: [.init()])
        let request = DescribeQuorumRequest(topics: [topic])
        let response = cluster.quorumOperator?.call(request, version: 2, at: pick(nodes).host, in: cluster)
        let voters = response?.topics.first?.partitions.first?.currentVoters ?? []
        return Set(voters.map(\.replicaDirectoryId)) == Set(nodes.compactMap(Volumes.directoryID))
    }

    // MARK: - Faults that leave storage alone

    private func finalizeUpgrade() {
        background.begin()
        wait(upToMs: options.loadMs)
        if cluster.newestImage?.metadataVersion == .latest {
            world.fail("only the operator finalizes metadata.version", "it rose without a request")
        }
        let update = UpdateFeaturesRequest.FeatureUpdateKey(
            feature: MetadataVersion.feature, maxVersionLevel: MetadataVersion.latest.rawValue)
        let request = UpdateFeaturesRequest(featureUpdates: [update])
        func finalize() -> Bool {
            _ = cluster.quorumOperator?.call(request, version: 1, at: pick(cluster.nodes).host, in: cluster)
            return cluster.newestImage?.metadataVersion == .latest
        }
        let isFinalized = finalize()
        wait(upToMs: options.loadMs)
        background.heal()
        require("metadata.version can be finalized", everyMs: 200) { isFinalized || finalize() }
    }

    private func changeAddresses() {
        for node in cluster.nodes.shuffled(using: &world.faults) { halt(node, by: pick(Halt.allCases)) }
        cluster.network.addresses.changeAll(
            resolvingAt: world.now.adding(milliseconds: pick([0, 0, 10_000])))
        start(cluster.nodes.shuffled(using: &world.faults), gapMaxMs: options.startGapMaxMs)
        require("voters find each other at new addresses", withinMs: 30_000) { cluster.leader != nil }
    }
}
