import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct RoleChangeTests {
    private let harness: BrokerHarness
    private let partition: Partition

    init() throws {
        harness = try BrokerHarness(disks: [SimulatedDisk(name: "first"), SimulatedDisk(name: "second")])
        try harness.createTopic("t")
        partition = try #require(harness.broker.topology.current().topic(named: "t")?.partition(0))
    }

    private func assign(leader: BrokerID, epoch: Int32) {
        let own = harness.broker.config.nodeID
        var state = PartitionState(replicas: [own], directories: [.zero], isr: [own], leader: leader)
        (state.leaderEpoch, state.partitionEpoch) = (LeaderEpoch(epoch), 10 + epoch)
        harness.control.services.roles.assign(state, to: partition)
    }

    @Test func `a replica that is elected while it catches up fsyncs its log`() {
        assign(leader: 9, epoch: 1)
        var batch = makeBatch(["a"])
        // The leader epoch, which the CRC does not cover.
        batch[12..<16] = [0, 0, 0, 1]
        let appended = batch.withUnsafeBytes {
            partition.append(
                fetched: $0, epoch: 1, highWatermark: 0, catchesUp: true, loop: LoopID(0),
                now: harness.now.timestamp)
        }
        #expect(appended.failure?.message == nil)
        #expect(!partition.isDurable)
        assign(leader: harness.broker.config.nodeID, epoch: 2)
        harness.settle()
        #expect(partition.highWatermark == 1)
    }

    @Test func `a write that waits for its commit succeeds although its log is moved`() throws {
        harness.holdsSyncs = true
        harness.sendProduce(1, to: "t")
        harness.queueMove(of: partition.key, to: partition.disk.disk.name == "first" ? 1 : 0)
        harness.settle()
        harness.releaseSyncs()
        let response = try harness.answer(to: ProduceRequest.self, version: 9)
        #expect(response?.responses[0].partitionResponses[0].errorCode == 0)
        harness.advance(milliseconds: 1000)
        #expect(harness.control.loop.schedule.partition(partition.key)?.disk !== partition.disk)
        #expect(try harness.endOffset("t") == 1)
    }
}
