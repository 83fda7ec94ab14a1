import Assembly
import BrokerCore
import BrokerRuntime
import CommitLog
import Coordinators
import Journal
import Metadata
import Partitions
import Quorum
import RemoteReads
import ShareAPIs
import SimulatedDisk
import Tiering
import Vocabulary

/// A real broker on a simulated machine: its quorum loop, its control loop and its data loops.
enum SimulatedBroker {
    static let kafkaPort: UInt16 = 9092
    static let quorumPort: UInt16 = 9093
    static let zookeeperPort: UInt16 = 2181
    static let clockJumpHoldMs: Int64 = 10_000
    static let clusterID = "simulated-cluster-0000"

    /// Builds the cluster that the options ask for: machines with formatted disks, clients, an operator. Nothing runs yet.
    static func build(_ cluster: Cluster, _ options: SimulationOptions) {
        addNodes(to: cluster, options, bucket: SimulatedBucket())
        addClients(to: cluster, options)
    }

    static func addNodes(to cluster: Cluster, _ options: SimulationOptions, bucket: SimulatedBucket) {
        if options.store.isEnabled { cluster.store = SimulatedStore(options.store, bucket: bucket, world: cluster.world) }
        cluster.store?.logVersion = { [unowned cluster] in cluster.logVersion(in: $0, on: $1) }
        cluster.store?.willWritePoint = { [unowned cluster] bytes throws(Violation) in try RestoreChecker.checkOffsets(ofPoint: bytes, in: cluster) }
        cluster.mayPreallocate = options.properties["log.preallocate"] != nil
        if options.isSecured { cluster.kafkaUser = .app }
        if options.hasSeparateControllers { cluster.controllerOnlyCount = options.voters }
        for _ in 0..<options.brokers {
            cluster.addNode(disks: options.disks) { try boot($0, options, now: $1, seed: $2) }
        }
        for node in cluster.nodes {
            (node.store, node.clusterID) = (cluster.store, options.clusterID)
            node.usualSyncLatency = options.syncMicroseconds
            node.preemption = (options.preemptOnceIn, options.preemptMaxMs)
            for (index, disk) in node.disks.enumerated() {
                disk.setColdReads(percent: options.coldReadPercent, seed: UInt64(node.number << 8 | index))
                if options.hasBusyDevices { disk.makeDeviceBusy(seed: UInt64(node.number << 8 | index)) }
            }
        }
        for node in cluster.nodes { Volumes.format(node, initialVoters: options.voters) }
        cluster.kafka.isCoordinator = { [unowned cluster] in cluster.coordinatesGroups($0) }
        cluster.kafka.isMoving = { [unowned cluster] in cluster.newestImage?.partitions[$0]?.isMoving == true }
        cluster.kafka.mayReachFormerLeader = { [unowned cluster] in cluster.mayReachFormerLeader(of: $0, at: $1) }
        let quorumOperator = QuorumOperator(world: cluster.world, network: cluster.network, port: kafkaPort)
        if options.isSecured { quorumOperator.user = .admin }
        cluster.quorumOperator = quorumOperator
        cluster.onReplace = { node in
            node.disks[node.disks.count - 1].wipe()
            Volumes.format(node, initialVoters: 0)
        }
        cluster.onOperator = { [unowned cluster] fault in carryOut(fault, on: cluster, by: quorumOperator) }
    }

    private static func addClients(to cluster: Cluster, _ options: SimulationOptions) {
        for _ in 0..<options.workload.clients { cluster.addClient(port: zookeeperPort) }
        for _ in 0..<options.workload.kafka.clients { cluster.addKafkaClient(port: kafkaPort) }
        for _ in 0..<options.workload.kafka.workers { cluster.addKafkaClient(port: kafkaPort, isWorker: true) }
        for index in 0..<options.workload.kafka.transactors { cluster.addKafkaClient(port: kafkaPort, line: Int32(index / 2)) }
        if case let topics = options.workload.topics, !topics.specs.isEmpty {
            let logs = topics.specs.flatMap { spec in
                (0..<spec.partitions.upperBound).map { RecordLedger(spec, partition: $0, hasClockSkew: topics.hasClockSkew, world: cluster.world) }
            }
            let workload = TopicWorkload(logs: logs, others: options.workload.shares.internalPartitions, topics, cluster: cluster)
            cluster.topics = workload
            if options.workload.shares.isEnabled { cluster.shares = ShareWorkload(options.workload.shares, topics: workload, cluster: cluster) }
        }
        if options.usesSchemas { cluster.schemas = SchemaWorkload(userCount: cluster.topics == nil ? 5 : 2, cluster: cluster) }
        if options.isSecured { cluster.access = AccessWorkload(cluster: cluster, replicas: options.workload.kafka.replicas) }
    }

    static func config(_ node: SimulatedNode, _ options: SimulationOptions) -> BrokerConfig {
        var config = BrokerConfig(.all)
        // So small that it is gone round often.
        config.journalBytesMax = 256 << 10
        config.fsyncBytesMin = 0
        // Every third broker holds producers back.
        if node.number % 3 == 0 { config.diskBytesPerSecondMin = 2000 }
        // Every second broker exhausts its budget.
        config.tailBytesMax = node.number % 2 == 0 ? 16 << 10 : 256 << 10
        config.properties = ["log.scrub.interval.ms": "1500", "log.dir.slow.sync.ms": "100"]
        if options.liveness.isEnabled { config.properties["log.dir.slow.sync.ms"] = nil }
        config.properties["min.insync.replicas"] = String(options.inSyncMin)
        // Several segments per log, so that one can go missing.
        if !options.faults.operations.faults.isEmpty { config.properties["log.roll.ms"] = "1000" }
        if options.workload.kafka.workers > 0 {
            config.properties["offsets.topic.num.partitions"] = "1"
            config.properties["group.consumer.session.timeout.ms"] = "\(GroupLedger.sessionMs)"
            config.properties["group.consumer.heartbeat.interval.ms"] = "500"
            config.properties["group.initial.rebalance.delay.ms"] = "500"
            config.properties["group.streams.session.timeout.ms"] = "\(GroupLedger.sessionMs)"
            config.properties["group.streams.initial.rebalance.delay.ms"] = "500"
            config.properties["group.streams.num.standby.replicas"] = "1"
            // Coordinators read what compaction has left.
            config.properties["log.roll.ms"] = "3000"
            config.properties["log.cleaner.min.cleanable.ratio"] = "0.01"
            config.properties["log.cleaner.backoff.ms"] = "300"
        }
        if options.workload.kafka.transactors > 0 {
            config.properties["offsets.topic.num.partitions"] = "1"
            config.properties["transaction.state.log.num.partitions"] = "2"
        }
        if options.runsApplications { config.properties.merge(ApplicationWorkload.brokerProperties) { known, _ in known } }
        if options.workload.topics.actions.contains(.redrive) {
            // The lock of a killed redrive lasts for a session.
            config.properties["group.consumer.session.timeout.ms"] = "\(GroupLedger.sessionMs)"
            config.properties["group.consumer.heartbeat.interval.ms"] = "500"
        }
        if options.usesSchemas { config.properties["schema.registry.listener"] = "localhost:8081" }
        if options.usesSchemas { config.properties.merge(SchemaWorkload.brokerProperties) { known, _ in known } }
        config.properties.merge(options.workload.shares.brokerProperties(for: options.workload.topics.specs)) { _, given in given }
        config.properties.merge(options.workload.topics.brokerProperties) { _, given in given }
        config.properties.merge(options.store.brokerProperties) { _, given in given }
        if options.liveness.isEnabled { config.properties.merge(options.liveness.brokerProperties(brokers: options.brokerRoleCount)) { _, given in given } }
        if options.aging.isEnabled || options.defaults.isEnabled || options.setup.isEnabled { config.properties = [:] }
        config.properties.merge(options.properties) { _, given in given }
        // Workloads end by moving all clocks forward, which a node that cannot compare clocks would doubt for an hour.
        if !options.liveness.isEnabled { config.quorum.clockJumpHoldMs = clockJumpHoldMs }
        // That move stands for hours of waiting, so it must age the data. The clock faults of a month remain unconfirmed.
        config.quorum.clockJumpTrustMs = 14 * FaultPlan.clockSkewMaxMs
        config.dataLoops = options.dataLoops
        let address = node.network.addresses.address(ofBroker:)
        config.nodeID = BrokerID(Int32(node.number))
        config.endpoints = [.init(listener: "PLAINTEXT", host: address(node.number), port: Int32(kafkaPort))]
        if options.workload.kafka.isBalanced { config.requestForwarding = .always }
        config.quorum.mayVote = node.number <= options.voters || options.history.isEnabled
            || options.defaults.isEnabled && !options.hasSeparateControllers
        config.quorum.hasBrokerRole = !(options.hasSeparateControllers && config.quorum.mayVote)
        if config.isControllerOnly { config.endpoints = [] }
        config.hasMetadataOnlyDirectory = (options.liveness.hasMetadataDisk || options.history.isEnabled) && !config.isControllerOnly
        if options.history.isEnabled {
            let limit: (String) -> Int64 = { options.properties[$0].flatMap { Int64($0) } ?? 0 }
            (config.diskMinFreeBytes, config.diskThrottleFreeBytes) = (limit("log.dir.min.free.bytes"), limit("log.dir.throttle.free.bytes"))
            config.rack = options.history.rack(of: node.number)
        }
        config.quorum.endpoint = .init(
            listener: "CONTROLLER", host: address(node.number), port: Int32(quorumPort))
        config.quorum.places = (1...options.voters).filter { $0 != node.number }.map {
            .init(id: BrokerID(Int32($0)), host: address($0), port: quorumPort)
        }
        config.quorum.electionTimeoutMs = options.electionTimeoutMs
        config.quorum.electionWaitMs = options.electionWaitMs
        if let waitMs = options.restartWaitMs { config.quorum.restartWaitMs = waitMs }
        config.quorum.initialMetadataVersion = options.firstVersion.rawValue
        config.quorum.snapshotBytes = options.snapshotBytes
        config.properties["zookeeper.znode.container.checkIntervalMs"] = String(options.workload.sweepMs)
        if options.isSecured { config.secure(listener: "PLAINTEXT", controllerListener: "CONTROLLER") }
        if options.setup.isEnabled { config.enroll(among: (1...options.brokers).filter { $0 != node.number }.map(address)) }
        return config
    }

    private static func boot(
        _ node: SimulatedNode, _ options: SimulationOptions, now: Moment, seed: UInt64
    ) throws -> BootedBroker {
        var config = config(node, options)
        config.properties.merge(node.ownProperties) { $1 }
        config.security.entropy = .seeded(seed)
        let start = try BrokerStart(config: config, disks: node.disks, seed: seed)
        let features = start.features
        features[TieringFeature.self].storage.sizes = options.store.sizes
        let quorum = try start.quorumLoop(now: now)
        let control = start.controlLoop(now: now) { count, body in for index in 0..<count { body(index) } }
        let broker = start.broker
        let dataLoops = (0..<options.dataLoops).map { LoopID($0) }
        var booted = BootedBroker(
            loops: [(.quorum, quorum), (.control, control)],
            ports: [
                .init(number: quorumPort, listener: "CONTROLLER", loops: [.quorum]),
                .init(number: zookeeperPort, listener: "ZOOKEEPER", loops: [.quorum]),
            ],
            probe: quorum.member,
            topology: broker.topology,
            whenUp: .init(
                loops: { now in dataLoops.map { ($0, DataLoop(id: $0, features: features, now: now, seed: seed &+ UInt64($0.index))) } },
                ports: [.init(number: kafkaPort, listener: "PLAINTEXT", loops: dataLoops)]),
            hasLeft: { broker.quorum.hasLeft },
            hasLostDisk: { broker.disks.contains { $0.standing == .offline } })
        booted.hasHandedOver = { broker.quorum.hasHandedOver }
        booted.isCatchingUp = { broker.quorum.isCatchingUp }
        booted.shareStateBytes = { Int(features[QueuesFeature.self].metrics.memory.bytes) }
        booted.stateBytes = { broker.memory.stateBytes }
        booted.tailBytes = { broker.disks.first?.tails.budget.usedBytes ?? 0 }
        booted.syncingBytes = { broker.disks.reduce(0) { $0 + ($1.standing == .offline ? 0 : $1.writeBudget.syncingBytes) } }
        booted.closedLogCount = { broker.metrics.control.closedLogs }
        booted.committedRecordsTruncated = { broker.metrics.byLoop.reduce(0) { $0 + $1.counters.committedRecordsTruncated } }
        return booted
    }

    // MARK: - The operator

    private static func carryOut(_ fault: Fault, on cluster: Cluster, by quorumOperator: QuorumOperator) {
        let server = HostID.broker(Int.random(in: 1...cluster.nodes.count, using: &cluster.world.faults))
        func directoryID(_ broker: Int) -> UUID128 { Volumes.directoryID(of: cluster.node(broker)) ?? .zero }
        switch fault {
        case .addVoter(let broker):
            quorumOperator.addVoter(
                Int32(broker), directory: directoryID(broker),
                listener: ("CONTROLLER", cluster.network.addresses.address(ofBroker: broker), quorumPort), cluster: cluster.node(broker).clusterID,
                at: server)
        case .removeVoter(let broker):
            quorumOperator.removeVoter(
                Int32(broker), directory: directoryID(broker), cluster: cluster.node(broker).clusterID, at: server)
        case .transferLeadership(let broker):
            let node = cluster.leader ?? cluster.nodes[0]
            guard node.state == .running else { return }
            node.post(.quorum(QuorumRequest.admin(id: 0, .transferLeadership(to: BrokerID(Int32(broker))))))
        default: invariantFailed("not an admin operation: \(fault)")
        }
    }
}

extension QuorumMember: ReplicaProbe {}
