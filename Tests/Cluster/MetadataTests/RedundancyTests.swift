import Controller
import HashTreeCollections
import Metadata
import Testing
import Vocabulary

struct RedundancyTests {
    private let inSyncMin = "min.insync.replicas"
    private var cluster = Cluster()

    init() throws { try format() }

    private mutating func format(level: MetadataVersion = .latest, _ properties: [String: String] = [:])
        throws
    {
        cluster = Cluster(properties: properties)
        try cluster.run(
            .formatCluster(clusterID: "test", features: [(MetadataVersion.feature, level.rawValue)]))
    }

    /// Starts a broker whose file has this `min.insync.replicas`.
    private mutating func start(_ id: BrokerID, file value: Int) throws {
        var new = Cluster.broker(id, nil, false, true, UInt64(cluster.log.count))
        new.features =
            FeatureRange.served + NodeSettings([inSyncMin: "\(value)"], ConfigCatalogues.core.broker).features
        try cluster.run(.registerBroker(new))
    }

    /// As the balancer does.
    private mutating func add(_ id: BrokerID) throws {
        let replicas = try cluster.partition("t").replicas
        var step = BalancerStep(cluster.image.balancer)
        step.started = [
            ReplicaMove(
                TopicPartition(topic: "t", partition: 0), from: replicas, to: replicas + [id], bytes: 0,
                goal: .replicaCount)
        ]
        try cluster.run(.balancer(.step(step)))
    }

    private mutating func setISR(_ isr: [BrokerID]? = nil) throws {
        let state = try cluster.partition("t")
        let proposal = PartitionProposal(
            partition: try cluster.key("t"), leaderEpoch: state.leaderEpoch,
            partitionEpoch: state.partitionEpoch, isr: (isr ?? state.replicas).map { ($0, -1) })
        try cluster.run(.alterPartitions(state.leader, epoch: cluster.epoch(state.leader), [proposal]))
    }

    private mutating func reassign(to replicas: [BrokerID]) throws {
        let move = Reassignment(topic: "t", partition: 0, replicas: replicas)
        try cluster.run(.reassignPartitions([move], allowsFactorChange: true))
    }

    private func required() throws -> Int {
        let settings = cluster.controller.configs.topicSettings("t")
        return try cluster.partition("t").requiredInSync(Int(settings.minInSyncReplicas))
    }

    @Test(arguments: [(1, 1, 1), (2, 2, 1), (3, 3, 2), (5, 3, 2)])
    mutating func `a topic gets three replicas or one per broker, and two in sync from three on`(
        brokers: Int32, replicas: Int, inSync: Int
    ) throws {
        for id in 1...brokers { try cluster.restart(BrokerID(id)) }
        try cluster.run(.autoCreateTopics(["t"]))
        #expect(try cluster.partition("t").replicas.count == replicas)
        #expect(try required() == inSync)
        let configs = cluster.controller.configs
        #expect(configs.topic("t", inSyncMin).value == "\(inSync)")
        #expect(configs.broker("default.replication.factor").value == "\(replicas)")
        #expect(cluster.image.configs.isEmpty, "nobody has chosen a value")
    }

    @Test mutating func `a topic grows with the cluster, and writes never wait for a new replica`() throws {
        try cluster.restart(1)
        try cluster.create(NewTopic(name: "t"))
        for (id, inSync) in [(2, 1), (3, 2)] as [(BrokerID, Int)] {
            try cluster.restart(id)
            try add(id)
            cluster.append(cluster.controller.growTopics())
            #expect(cluster.image.replicaTargets[try cluster.key("t").topic] == 3)
            #expect(try cluster.partition("t").adding == [id])
            #expect(try required() == 1)
            #expect(
                ClusterImage(snapshot: cluster.image.snapshotRecords, at: cluster.image.lastOffset)
                    == cluster.image)
            try setISR()
            #expect(try required() == inSync)
        }
        cluster.append(cluster.controller.growTopics())
        #expect(try cluster.partition("t").replicas == [1, 2, 3])
        #expect(cluster.image.replicaTargets.isEmpty)
    }

    @Test(arguments: [[1], nil] as [[BrokerID]?])
    mutating func `a reassignment that ends a topic's growth is not undone`(replicas: [BrokerID]?) throws {
        try cluster.restart(1)
        try cluster.create(NewTopic(name: "t"))
        for id: BrokerID in [2, 3] { try cluster.restart(id) }
        try reassign(to: [1, 2, 3])
        #expect(cluster.image.replicaTargets.count == 1)
        let move = Reassignment(topic: "t", partition: 0, replicas: replicas)
        try cluster.run(.reassignPartitions([move], allowsFactorChange: true))
        #expect(cluster.image.replicaTargets.isEmpty)
    }

    @Test(arguments: ["request", "assignment", "file", "reassignment", "command", "old level"])
    mutating func `a replication factor that somebody chose stays`(choice: String) throws {
        if choice == "file" { try format(["default.replication.factor": "1"]) }
        if choice == "old level" { try format(level: .oldest) }
        try cluster.restart(1)
        if choice == "reassignment" { try cluster.restart(2) }
        try cluster.create(
            NewTopic(
                name: "t", replicationFactor: choice == "request" ? 1 : -1,
                assignments: choice == "assignment" ? [(0, [1])] : []))
        if choice == "reassignment" {
            try reassign(to: [1])
            try cluster.handOver()
        }
        if choice == "command" {
            let intent = BalanceIntent(.replicationFactor(topic: "t", 1), bytesPerSecond: nil, parallel: 1)
            try cluster.run(.balancer(.submit(intent)))
        }
        #expect(cluster.image.replicaTargets.isEmpty)
        #expect(try cluster.partition("t").replicas == [1])
    }

    @Test mutating func `a factor in the file that the cluster cannot meet is refused`() throws {
        try format(["default.replication.factor": "3"])
        try cluster.restart(1, 2)
        #expect(try cluster.refusal(NewTopic(name: "t"))?.code == .invalidReplicationFactor)
    }

    @Test mutating func `a coordinator's topic stores a minimum only if somebody has set one`() throws {
        try cluster.restart(1, 2)
        try cluster.run(.autoCreateTopics([TopicName.transactionState]))
        #expect(cluster.controller.configs.topic(TopicName.transactionState, inSyncMin).value == "1")
        #expect(try cluster.set(.brokerDefault, inSyncMin, "1") == nil)
        try cluster.run(.autoCreateTopics([TopicName.shareGroupState]))
        #expect(cluster.config(TopicName.shareGroupState)[inSyncMin] == "2")
    }

    @Test mutating func `a topic that is raised on a sole broker grows later`() throws {
        try cluster.restart(1)
        try cluster.create(NewTopic(name: "t", replicationFactor: 1))
        try cluster.run(
            .balancer(.submit(BalanceIntent(.raiseReplication(1), bytesPerSecond: nil, parallel: 1))))
        #expect(cluster.image.replicaTargets[try cluster.key("t").topic] == 3)
    }

    @Test mutating func `a deleted topic leaves no target`() throws {
        try cluster.restart(1)
        try cluster.create(NewTopic(name: "t"))
        #expect(cluster.image.replicaTargets.count == 1)
        try cluster.run(.deleteTopics([.name("t")]))
        #expect(cluster.image.replicaTargets.isEmpty)
    }

    @Test mutating func `replacing one of two replicas does not stop writes`() throws {
        try cluster.restart(1, 2, 3)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1, 2])]))
        #expect(cluster.controller.configs.topic("t", inSyncMin).value == "1")
        try cluster.fence(2)
        try reassign(to: [1, 3])
        #expect(try cluster.partition("t").replicas.count == 3)
        #expect(try required() == 1)
        try setISR([1, 3])
        #expect(try cluster.partition("t").replicas == [1, 3])
        #expect(try required() == 1)
    }

    @Test mutating func `the highest value in the nodes' files applies on all of them`() throws {
        try format([inSyncMin: "1"])
        try start(1, file: 1)
        try cluster.restart(2, 3)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1, 2, 3])]))
        #expect(try required() == 2, "one file must not lower the others' default")
        try start(2, file: 1)
        try start(3, file: 1)
        #expect(try required() == 1)
        try start(3, file: 3)
        #expect(try required() == 3)
        #expect(try cluster.set(.brokerDefault, inSyncMin, "2") == nil)
        #expect(try required() == 2)
    }

    @Test mutating func `a file that lowers the minimum ends the eligibility of absent replicas`() throws {
        for id: BrokerID in [1, 2, 3] { try start(id, file: 1) }
        try cluster.restart(4)
        try cluster.create(NewTopic(name: "t", assignments: [(0, [1, 2, 3])]))
        try cluster.fence(2)
        try cluster.fence(3)
        #expect(try cluster.partition("t").eligibleLeaders == [3])
        #expect(cluster.image.partitions.countUnderMinISR { _ in Redundancy.unsetInSyncMin } == 1)
        try start(4, file: 1)
        #expect(try cluster.partition("t").eligibleLeaders.isEmpty)
    }

    @Test mutating func `a stored minimum of 1 survives the upgrade, and can then be removed`() throws {
        try format(level: .oldest)
        try cluster.restart(1, 2, 3)
        #expect(try cluster.set(.brokerDefault, inSyncMin, "1") == nil)
        try cluster.create(NewTopic(name: "t"))
        let removal = ConfigAlteration(resource: .brokerDefault, changes: [(inSyncMin, .delete, nil)])
        let remove = MetadataCommand.incrementalAlterConfigs([removal], validateOnly: false)
        #expect(try cluster.refusal(remove)?.code == .unsupportedVersion)
        cluster.append([.featureSet(name: MetadataVersion.feature, level: MetadataVersion.latest.rawValue)])
        #expect(try required() == 1)
        #expect(try cluster.refusal(remove) == nil)
        #expect(try required() == 2)
    }
}
