import CommitLog
import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerCore
@testable import BrokerRuntime
@testable import LogMaintenance
@testable import Partitions
@testable import Replicas

/// `LoopGuard` also fails these and all other tests if a loop touches a disk.
struct FrozenDiskTests {
    @Test(arguments: [-1, 1] as [Int16])
    func `appends wait in order for their disk, while the other disk's continue`(acks: Int16) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        let waiting = harness.peer
        harness.frozenDisk = harness.disks[1]
        for count in 1...3 { harness.sendProduce(count, to: "t", acks: acks) }
        #expect(try harness.produced() == nil)
        harness.peer = harness.connect()
        harness.sendProduce(1, to: "other", acks: acks)
        #expect(try harness.produced()?.errorCode == 0)
        harness.peer = waiting
        harness.thaw()
        #expect(try (1...3).map { _ in try harness.produced()?.baseOffset } == [0, 1, 3])
    }

    @Test func `a request that waits for a hung write times out, and the disk is reported`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        harness.frozenDisk = harness.disks[1]
        harness.sendProduce(1, to: "t")
        for _ in 0..<60 { harness.advance(milliseconds: 100) }
        #expect(try harness.produced()?.errorCode == ErrorCode.requestTimedOut.rawValue)
        #expect(harness.broker.health.faults.map(\.cause) == [.disk])
        harness.thaw()
        #expect(try harness.replica(of: "t").logEnd == 0, "a write that was given up is not made later")
    }

    @Test(arguments: [false, true])
    func `a producer's second batch does not overtake its first, which timed out`(retries: Bool) throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        let topic = try #require(harness.broker.topology.current().topic(named: "t"))
        func send(_ sequence: Int32, records: Int, timeoutMs: Int32) {
            var request = makeProduce(
                topic,
                makeBatch(Array(repeating: "v", count: records), producerID: 5, epoch: 0, sequence: sequence))
            request.timeoutMs = timeoutMs
            harness.send(request)
        }
        harness.frozenDisk = harness.disks[1]
        send(0, records: 1, timeoutMs: 1000)
        send(1, records: 2, timeoutMs: 30_000)
        if !retries { send(3, records: 1, timeoutMs: 1000) }
        for _ in 0..<12 { harness.advance(milliseconds: 100) }
        if retries { send(0, records: 1, timeoutMs: 30_000) }
        harness.thaw()
        #expect(try harness.replica(of: "t").logEnd == (retries ? 1 : 0))
    }

    @Test func `a leader that is replaced during a hung write sends its producers away`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk()
        let partition = try harness.replica(of: "t")
        var state = try #require(harness.control.loop.image.partition(partition.topicID, 0))
        (state.leader, state.leaderEpoch, state.partitionEpoch) = (BrokerID(2), 9, 9)
        harness.frozenDisk = harness.disks[1]
        try partition.duringHungWrite { () throws in
            harness.sendProduce(1, to: "t", acks: 1)
            harness.control.services.roles.assign(state, to: partition)
            harness.advance(milliseconds: 200)
            #expect(try harness.produced()?.errorCode == ErrorCode.notLeaderOrFollower.rawValue)
        }
    }

    @Test func `closed logs open a few at a time, and appends to open logs pass them`() throws {
        let harness = try BrokerHarness { $0.properties["log.idle.close.min.replicas"] = "0" }
        try harness.createTopic("t", partitions: 10)
        for _ in 0..<60 { harness.advance(milliseconds: 10_000) }
        #expect(try harness.produce(1, to: "t").errorCode == 0)
        harness.frozenDisk = harness.disks[0]
        for index in 1..<10 as Range<Int32> { harness.sendProduce(1, to: "t", partition: index) }
        #expect(harness.heldWork.count == 4)
        let waiting = harness.peer
        harness.peer = harness.connect()
        harness.frozenDisk = nil
        harness.sendProduce(1, to: "t", acks: 1)
        #expect(try harness.produced()?.baseOffset == 1)
        harness.peer = waiting
        harness.thaw()
        #expect(try (1..<10).allSatisfy { _ in try harness.produced()?.errorCode == 0 })
    }

    @Test func `compaction continues on the other disk`() throws {
        let harness = try BrokerHarness.withTopicOnSecondDisk(["cleanup.policy": "compact"])
        harness.frozenDisk = harness.disks[1]
        harness.pass(seconds: 20)
        let waiting = harness.heldWork.filter { $0.work is LogCleaning }
        #expect(waiting.count == 1)
        try harness.alter(2, "other", [("cleanup.policy", 0, "compact")])
        harness.holdsWork = true
        harness.pass(seconds: 20)
        #expect(
            harness.heldWork.contains { $0.work is LogCleaning && $0.place.disk?.disk === harness.disks[0] })
    }

    @Test func `a blocking call on a loop traps`() async {
        await #expect(processExitsWith: .failure) {
            LoopGuard.run { _ = try? SimulatedDisk().open("f", .create) }
        }
    }
}
