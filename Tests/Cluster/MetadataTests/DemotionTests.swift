import Controller
import Testing
import Vocabulary

@testable import Metadata

extension Cluster {
    /// - Returns: the leader of "t", followed by its ISR.
    @discardableResult
    fileprivate mutating func demote(
        _ id: BrokerID, silent: Set<BrokerID> = [], _ fault: (inout Demotion) -> Void
    ) throws -> [BrokerID] {
        var demotion = Demotion()
        fault(&demotion)
        append([.demotionSet(id, demotion)])
        // A leader that is impaired may not even hand over.
        for _ in 0..<2 {
            append(controller.enforceDemotions(silent: silent))
            if !demotion.impairsService || demotion.isRecovering { try handOver() }
        }
        #expect(controller.enforceDemotions(silent: silent) == [])
        return try [partition("t").leader] + partition("t").isr
    }

    fileprivate mutating func propose(_ isr: [BrokerID]) throws -> [BrokerID] {
        let state = try partition("t")
        let proposal = PartitionProposal(
            partition: try key("t"), leaderEpoch: state.leaderEpoch, partitionEpoch: state.partitionEpoch,
            isr: isr.map { ($0, -1) })
        try run(.alterPartitions(state.leader, epoch: epoch(state.leader), [proposal]))
        return try partition("t").isr
    }
}

struct DemotionTests {
    private let hung = Demotion.Directory(id: Cluster.directory(1), path: "/d", isHung: true)

    private func outcome(minISR: String = "2", silent: Set<BrokerID> = [], _ fault: (inout Demotion) -> Void)
        throws -> [BrokerID]
    {
        var cluster = try Cluster.replicated([("min.insync.replicas", minISR)])
        return try cluster.demote(1, silent: silent, fault)
    }

    @Test func `a demoted leader hands over, and leaves the ISR only if it cannot follow`() throws {
        #expect(try outcome { $0.directories = [hung] } == [2, 2, 3])
        #expect(try outcome { $0.cannotReach = [2, 3] } == [2, 2, 3])
        #expect(try outcome { $0.unreachableFrom = [2, 3] } == [2, 1, 2, 3])
        #expect(try outcome { $0.clockErrorMs = 9000 } == [2, 1, 2, 3])
    }

    @Test func `a move that waits for an impaired leader ends when that is replaced`() throws {
        var cluster = try Cluster.replicated()
        let move = Reassignment(topic: "t", partition: 0, replicas: [2, 3])
        try cluster.run(.reassignPartitions([move], allowsFactorChange: true))
        #expect(try cluster.partition("t").nextLeader == 2)
        #expect(try cluster.demote(1) { ($0.isStalled, $0.leavesISR) = (true, false) } == [2, 2, 3])
        #expect(try cluster.partition("t").replicas == [2, 3])
    }

    @Test func `a fault of another directory changes nothing`() throws {
        #expect(
            try outcome { $0.directories = [.init(id: Cluster.directory(1, 1), path: "/e", isHung: true)] }
                == [1, 1, 2, 3])
    }

    @Test func `the ISR keeps min.insync.replicas, and everything if early removal is off`() throws {
        #expect(try outcome(minISR: "3") { $0.isStalled = true } == [2, 1, 2, 3])
        #expect(try outcome { ($0.isStalled, $0.leavesISR) = (true, false) } == [2, 1, 2, 3])
    }

    @Test func `a silent broker neither takes over nor counts towards the majority`() throws {
        #expect(try outcome(minISR: "1", silent: [2]) { $0.isStalled = true } == [3, 1, 2, 3])
        #expect(try outcome(silent: [2, 3]) { $0.isStalled = true } == [1, 1, 2, 3])
    }

    @Test func `a demoted replica rejoins only an ISR that is too small, and still leads as the last resort`()
        throws
    {
        var cluster = try Cluster.replicated()
        try cluster.demote(1) { $0.directories = [hung] }
        #expect(try cluster.propose([1, 2, 3]) == [2, 3])
        try cluster.fence(3)
        #expect(try cluster.propose([1, 2]) == [1, 2])
        try cluster.fence(2)
        #expect(try cluster.partition("t").leader == 1)
    }

    @Test func `a demoted broker gets no preferred leadership and no new partition to lead`() throws {
        var cluster = try Cluster.replicated()
        try cluster.demote(1) { $0.unreachableFrom = [2] }
        try cluster.run(.electLeaders(nil, unclean: false))
        try cluster.create(NewTopic(name: "new", assignments: [(0, [1, 3, 2])]))
        #expect(try [cluster.partition("t").leader, cluster.partition("new").leader] == [2, 3])
    }

    /// After a full restart, broker 3 leads alone with 100 records. Broker 2 is eligible, and neither peer reaches 3.
    private func cutOffLeader(unreachableFrom peers: [BrokerID] = [1, 2], silent: Set<BrokerID> = []) throws
        -> Cluster
    {
        var cluster = try Cluster.replicated()
        for id: BrokerID in [1, 2, 3] { try cluster.fence(id) }
        try cluster.restart(1, 2, 3)
        for id: BrokerID in [1, 2] { try cluster.report(id, [0: 90]) }
        #expect(try cluster.report(3, [0: 100], committed: 90) == 3)
        try cluster.demote(3, silent: silent) { $0.unreachableFrom = peers }
        return cluster
    }

    @Test(arguments: [90, 100] as [Int64])
    func `an eligible replica relieves a sole leader that no follower reaches`(end: Int64) throws {
        var cluster = try cutOffLeader()
        #expect(try cluster.partition("t").leader == .none)
        try cluster.report(1, [0: 90])
        try cluster.report(2, [0: end])
        #expect(try cluster.report(3, [0: 100], committed: 90, .verified) == 2)
        let state = try cluster.partition("t")
        #expect(state.isr == [2] && state.eligibleLeaders == [3] && state.uncleanEpoch == nil)
        // Only then has broker 3 anything to truncate, which it saves.
        #expect((state.unverifiedEpoch == state.leaderEpoch) == (end < 100))
        #expect(cluster.controller.enforceDemotions(silent: []) == [])
    }

    @Test(
        arguments: [(80, .restarted), (95, .lostCache), (95, .droppedTail)] as [(Int64, LogReport.Condition)])
    func `a replica that may lack committed records does not relieve it, and is not tried again`(
        end: Int64, condition: LogReport.Condition
    ) throws {
        var cluster = try cutOffLeader()
        try cluster.report(1, [0: 90])
        try cluster.report(2, [0: end], condition)
        #expect(try cluster.report(3, [0: 100], committed: 90, .verified) == 3)
        #expect(cluster.controller.enforceDemotions(silent: []) == [])
    }

    @Test func `a sole leader stays while a follower can join it, or no eligible replica responds`() throws {
        #expect(try cutOffLeader(unreachableFrom: [2]).partition("t").leader == 3)
        #expect(try cutOffLeader(silent: [2]).partition("t").leader == 3)
    }

    @Test func `a demotion survives a snapshot and a fencing, but not a restart`() throws {
        var cluster = try Cluster.replicated()
        try cluster.demote(1) { $0.directories = [hung] }
        try cluster.fence(1)
        #expect(try cluster.reloadedImage().demotions[1]?.directories == [hung])
        try cluster.restart(1)
        #expect(cluster.image.demotions.isEmpty)
    }

    @Test func `the record's bytes are fixed`() {
        var demotion = Demotion()
        demotion.directories = [.init(id: .zero, path: "d", isHung: true)]
        (demotion.cannotReach, demotion.clockErrorMs) = ([3], -1)
        let directory: [UInt8] = [UInt8](repeating: 0, count: 16) + [1, 100, 1, 0]
        let (head, tail): ([UInt8], [UInt8]) = ([30, 0, 0, 0, 0, 2, 1, 1], [1, 0, 0, 0, 3, 0, 1, 0, 0, 1])
        #expect(MetadataRecord.demotionSet(2, demotion).encode() == head + directory + tail)
        #expect(MetadataRecord.demotionSet(2, nil).encode() == [30, 0, 0, 0, 0, 2, 0])
    }
}
