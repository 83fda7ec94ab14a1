import Metadata
import Testing
import Vocabulary

struct ReplicaSafetyTests {
    private func proposal(_ isr: [BrokerID], in cluster: Cluster) throws -> MetadataCommand {
        let state = try cluster.partition("t")
        let proposal = PartitionProposal(
            partition: try cluster.key("t"), leaderEpoch: state.leaderEpoch,
            partitionEpoch: state.partitionEpoch, isr: isr.map { ($0, -1) })
        return .alterPartitions(state.leader, epoch: cluster.epoch(state.leader), [proposal])
    }

    @Test func `proposing the current ISR invalidates a delayed proposal`() throws {
        var cluster = try Cluster.replicated()
        try cluster.fence(3)
        let delayed = try proposal([1, 2, 3], in: cluster)
        try cluster.run(proposal([1, 2], in: cluster))
        try cluster.unfence(3)
        try cluster.run(delayed)
        #expect(try cluster.partition("t").isr == [1, 2])
    }

    @Test func `the replication factor falls only once the remaining replicas are in sync`() throws {
        var cluster = try Cluster.replicated()
        try cluster.fence(3)
        try cluster.run(
            .reassignPartitions(
                [.init(topic: "t", partition: 0, replicas: [2, 3])], allowsFactorChange: true))
        #expect(try cluster.partition("t").isr.sorted() == [1, 2])
        try cluster.unfence(3)
        try cluster.run(proposal([1, 2, 3], in: cluster))
        try cluster.handOver()
        #expect(try cluster.partition("t").replicas == [2, 3])
    }

    @Test(arguments: [false, true])
    func `an unclean election does not pass over a running ELR member`(byOperator: Bool) throws {
        var cluster = try Cluster.replicated([("unclean.leader.election.enable", "\(!byOperator)")])
        for id: BrokerID in [1, 2, 3] { try cluster.fence(id) }
        try cluster.restart(1)
        try cluster.report(1, [0: 10])
        try cluster.restart(3)
        if byOperator {
            try cluster.run(.electLeaders(nil, unclean: true))
        } else {
            try cluster.report(1, [0: 10], atMs: 5000)
            for time: Int64 in [5001, 10_001] { try cluster.report(3, [0: 100], atMs: time) }
        }
        let state = try cluster.partition("t")
        #expect(state.leader == 3 && state.uncleanEpoch == nil)
    }

    @Test func `an unclean election completes the reassignment away from a dead broker`() throws {
        var cluster = try Cluster.replicated()
        try cluster.create(NewTopic(name: "one", assignments: [(0, [3])]))
        try cluster.fence(3)
        try cluster.run(
            .reassignPartitions([.init(topic: "one", partition: 0, replicas: [1])], allowsFactorChange: false)
        )
        try cluster.run(.electLeaders(nil, unclean: true))
        let state = try cluster.partition("one")
        #expect(state.replicas == [1] && state.leader == 1 && !state.isMoving)
    }

    @Test(arguments: [LogReport.Condition.refilling, .restarted])
    func `empty logs elect a leader only if they were never written`(condition: LogReport.Condition) throws {
        var cluster = try Cluster.replicated([("min.insync.replicas", "1")])
        for id: BrokerID in [2, 3, 1] { try cluster.restart(id) }
        for directory in [ReplicaDirectory.emptied, Cluster.directory(1)] {
            let assignment = DirectoryAssignment(partition: try cluster.key("t"), directory: directory)
            try cluster.run(.setDirectories(1, epoch: cluster.epoch(1), [assignment]))
        }
        try cluster.report(1, [:], .refilling)
        try cluster.report(2, [:], condition)
        #expect(try cluster.report(3, [:], condition) == (condition == .refilling ? .none : 2))
        try cluster.run(.electLeaders(nil, unclean: true))
        #expect(try cluster.partition("t").leader == 2)
    }

    @Test func `a long log that diverges below the high watermark leaves the ELR`() throws {
        var cluster = try Cluster.replicated()
        for id: BrokerID in [1, 2, 3] { try cluster.fence(id) }
        try cluster.restart(2, 3)
        try cluster.report(2, [0: 120], committed: 50)
        #expect(try cluster.report(3, [0: 50, 1: 100], committed: 100) == 3)
        #expect(try cluster.partition("t").eligibleLeaders == [])
    }

    @Test func `a downgrade request does not finalize an upgrade`() throws {
        var cluster = try Cluster.of(1)
        try cluster.restart(1)
        let update = FeatureUpdate(name: MetadataVersion.feature, level: 23, allowsDowngrade: true)
        #expect(throws: MetadataError.self) {
            try cluster.run(.updateFeatures([update], validateOnly: false))
        }
    }

    @Test func `an unknown metadata version is refused even with no broker registered`() throws {
        var cluster = try Cluster.of(1)
        try cluster.run(.unregisterBroker(1))
        let update = FeatureUpdate(name: MetadataVersion.feature, level: 30, allowsDowngrade: false)
        #expect(throws: MetadataError.self) {
            try cluster.run(.updateFeatures([update], validateOnly: false))
        }
    }
}
