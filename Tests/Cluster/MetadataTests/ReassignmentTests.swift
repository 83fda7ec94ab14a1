import Metadata
import Testing
import Vocabulary

/// Partitions that move (KIP-455), and elections on demand (KIP-460).
struct ReassignmentTests {
    private func cluster(_ replicas: [BrokerID]) throws -> Cluster {
        var cluster = try Cluster.of(4)
        try cluster.create(NewTopic(name: "a", assignments: [(0, replicas)]))
        return cluster
    }

    private func move(_ cluster: inout Cluster, to replicas: [BrokerID]?, factorMayChange: Bool = true) throws -> MetadataError? {
        let move = Reassignment(topic: "a", partition: 0, replicas: replicas)
        guard case .partitionsAnswered(let answers) = try cluster.run(.reassignPartitions([move], allowsFactorChange: factorMayChange))
        else { return nil }
        return answers[0].error
    }

    /// The leader finds these in sync.
    private func sync(_ cluster: inout Cluster, _ isr: [BrokerID]) throws {
        let state = try cluster.partition("a")
        let proposal = PartitionProposal(
            partition: try cluster.key("a"), leaderEpoch: state.leaderEpoch, partitionEpoch: state.partitionEpoch,
            isr: isr.map { ($0, -1) })
        try cluster.run(.alterPartitions(state.leader, epoch: cluster.epoch(state.leader), [proposal]))
    }

    @Test(arguments: [([1], [1, 2, 3]), ([1], [2, 3]), ([1, 3, 4], [2, 3])] as [([BrokerID], [BrokerID])])
    func `a move remembers that a copy has been in sync, and leaves a chosen minimum ISR alone`(
        source: [BrokerID], target: [BrokerID]
    ) throws {
        var cluster = try cluster(source)
        cluster.append([.featureSet(name: MetadataVersion.feature, level: MetadataVersion.latest.rawValue)])
        #expect(try cluster.set(.topic("a"), "min.insync.replicas", "1") == nil)
        try sync(&cluster, [1])
        _ = try move(&cluster, to: target)
        var state = try cluster.partition("a")
        #expect(!state.hasFilledCopy && state.requiredInSync(3) == 3)
        try sync(&cluster, [1, 2])
        try sync(&cluster, [1])
        state = try cluster.partition("a")
        #expect(state.hasFilledCopy && !state.hasSoleCopy(on: 1) && state.requiredInSync(3) == 3)
        _ = try move(&cluster, to: nil)
        #expect(try cluster.partition("a").inSyncLimit == nil)
    }

    @Test func `the old replicas go once the new ones are in sync, and one of these leads`() throws {
        var cluster = try cluster([1, 2])
        #expect(try move(&cluster, to: [3, 4]) == nil)
        var state = try cluster.partition("a")
        #expect(state.replicas == [3, 4, 1, 2])
        #expect((state.adding, state.removing) == ([3, 4], [1, 2]))
        #expect(state.leader == 1)
        try sync(&cluster, [1, 2, 3])
        #expect(try cluster.partition("a").replicas.count == 4)
        try sync(&cluster, [1, 2, 3, 4])
        state = try cluster.partition("a")
        #expect((state.replicas, state.isr) == ([3, 4], [3, 4]))
        #expect(!state.isMoving)
        #expect((state.leader, state.leaderEpoch) == (3, 1))
    }

    @Test(arguments: [false, true])
    func `a replica stays while the committed records have too few copies without it`(isCancelled: Bool) throws {
        var cluster = try cluster([1, 2, 3])
        #expect(try cluster.set(.topic("a"), "min.insync.replicas", "2") == nil)
        try sync(&cluster, [1, 2])
        #expect(try move(&cluster, to: [4, 2, 3]) == nil)
        try sync(&cluster, [1, 4])
        if isCancelled { #expect(try move(&cluster, to: nil) == nil) }
        #expect(try cluster.partition("a").isr.sorted() == [1, 4])
        try sync(&cluster, [1, 2, 4])
        let state = try cluster.partition("a")
        #expect(!state.isMoving && state.isr.sorted() == (isCancelled ? [1, 2] : [2, 4]))
    }

    @Test func `a cancellation keeps an eligible new replica, but no empty one, until the minimum is lowered`() throws {
        var cluster = try Cluster.of(5)
        try cluster.create(NewTopic(name: "a", assignments: [(0, [1, 2, 3])]))
        #expect(try cluster.set(.topic("a"), "min.insync.replicas", "2") == nil)
        try sync(&cluster, [1])
        #expect(try move(&cluster, to: [1, 4, 5]) == nil)
        try sync(&cluster, [1, 4])
        try sync(&cluster, [1])
        #expect(try move(&cluster, to: nil) == nil)
        #expect(try cluster.partition("a").replicas == [1, 2, 3, 4])
        try sync(&cluster, [1, 4])
        #expect(try cluster.set(.topic("a"), "min.insync.replicas", "1") == nil)
        #expect(try cluster.partition("a").replicas == [1, 2, 3])
    }

    @Test func `a dead replica is replaced while another one is dead too`() throws {
        var cluster = try cluster([1, 2, 3])
        #expect(try cluster.set(.topic("a"), "min.insync.replicas", "3") == nil)
        try sync(&cluster, [1])
        #expect(try move(&cluster, to: [1, 2, 4]) == nil)
        try sync(&cluster, [1, 4])
        let state = try cluster.partition("a")
        #expect((state.replicas, state.eligibleLeaders) == ([1, 2, 4], [2]))
    }

    @Test func `a move is taken back`() throws {
        var cluster = try cluster([1])
        #expect(try move(&cluster, to: nil)?.code == .noReassignmentInProgress)
        #expect(try move(&cluster, to: [2, 3]) == nil)
        #expect(try move(&cluster, to: [2]) == nil)
        #expect(try cluster.partition("a").replicas == [2, 1, 3])
        #expect(try move(&cluster, to: nil) == nil)
        let state = try cluster.partition("a")
        #expect((state.replicas, state.isr, state.leader) == ([1], [1], 1))
        #expect(!state.isMoving)
    }

    @Test func `a move may get another target on its way`() throws {
        var cluster = try cluster([1, 2, 3])
        #expect(try move(&cluster, to: [1, 2, 4]) == nil)
        #expect(try move(&cluster, to: [1, 2, 3, 4]) == nil)
        try sync(&cluster, [1, 2, 3, 4])
        #expect(try cluster.partition("a").replicas == [1, 2, 3, 4], "who was to go is wanted again")
        cluster = try self.cluster([1, 2])
        #expect(try move(&cluster, to: [1, 3]) == nil)
        #expect(try move(&cluster, to: [1, 4]) == nil)
        #expect(try move(&cluster, to: nil) == nil)
        #expect(try cluster.partition("a").replicas.sorted() == [1, 2], "nothing stays of a target that was given up")
    }

    @Test func `removing a replica raises the leader epoch, so its old position is forgotten`() throws {
        var cluster = try cluster([1, 2])
        #expect(try move(&cluster, to: [1, 3]) == nil)
        #expect(try cluster.partition("a").leaderEpoch == 0)
        #expect(try move(&cluster, to: nil) == nil)
        #expect(try cluster.partition("a").leaderEpoch == 1)
        #expect(try move(&cluster, to: [1, 3]) == nil)
        try sync(&cluster, [1, 2, 3])
        let state = try cluster.partition("a")
        #expect((state.replicas, state.leader, state.leaderEpoch) == ([1, 3], 1, 2))
    }

    @Test func `a move does not raise the replication factor of new partitions`() throws {
        var cluster = try cluster([1])
        #expect(try move(&cluster, to: [2]) == nil)
        try cluster.run(.createPartitions([NewPartitions(topic: "a", count: 2)], validateOnly: false))
        #expect(try cluster.partition("a", 1).replicas.count == 1)
    }

    @Test func `cancelling never deletes the only in-sync replica`() throws {
        var cluster = try cluster([1, 2])
        #expect(try cluster.set(.topic("a"), "unclean.leader.election.enable", "true") == nil)
        #expect(try move(&cluster, to: [3, 4]) == nil)
        try sync(&cluster, [1, 3])
        try cluster.fence(1)
        #expect(try move(&cluster, to: nil)?.code == .invalidReplicaAssignment)
        #expect(try cluster.partition("a").isr == [3])
    }

    @Test func `what cannot be is refused`() throws {
        var cluster = try cluster([1, 2])
        #expect(try move(&cluster, to: [1, 9])?.code == .invalidReplicaAssignment)
        #expect(try move(&cluster, to: [1, 1])?.code == .invalidReplicaAssignment)
        #expect(try move(&cluster, to: [])?.code == .invalidReplicaAssignment)
        #expect(try move(&cluster, to: [3], factorMayChange: false)?.code == .invalidReplicationFactor)
        #expect(try cluster.partition("a").replicas == [1, 2])
    }

    @Test func `the preferred replica leads on demand, if it is in sync`() throws {
        var cluster = try cluster([1, 2])
        func elect(unclean: Bool = false) throws -> ErrorCode? {
            let reply = try cluster.run(.electLeaders([TopicPartition(topic: "a", partition: 0)], unclean: unclean))
            guard case .partitionsAnswered(let answers) = reply else { return nil }
            return answers[0].error?.code
        }
        #expect(try elect() == .electionNotNeeded)
        try cluster.fence(1)
        #expect(try cluster.partition("a").leader == 2)
        #expect(try elect() == .preferredLeaderNotAvailable)
        try cluster.unfence(1)
        try sync(&cluster, [1, 2])
        #expect(try elect() == nil)
        #expect(try cluster.partition("a").leader == 1)
        #expect(try cluster.partition("a").leaderEpoch == 2)
        #expect(try elect(unclean: true) == .electionNotNeeded)
    }
}
