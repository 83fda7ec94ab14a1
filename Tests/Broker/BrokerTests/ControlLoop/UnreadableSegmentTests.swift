import Messages
import Metadata
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import CommitLog
@testable import LogMaintenance
@testable import Partitions
@testable import Replicas

struct UnreadableSegmentTests {
    @Test(arguments: [false, true])
    func `a leader with a read error steps down only if another replica is in sync`(hasPeer: Bool) throws {
        let harness = try BrokerHarness()
        let control = harness.control
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        _ = try harness.produce(3, to: "t")
        harness.advance(milliseconds: 1000)
        let partition = try #require(control.loop.schedule.partition(key))
        var change = PartitionChange(partitionEpoch: 1)
        (change.replicas, change.directories, change.isr) = (
            [1, 2], [.zero, .zero], hasPeer ? [1, 2] : [1]
        )
        control.loop.image.replay(.partitionChanged(key, change), at: control.loop.image.lastOffset + 1)
        harness.disks[0].fail(.read, with: .io(5))
        let scrub = LogScrub([partition])
        while scrub.step() {}
        control.services.scrubber.stepEnded(scrub)
        #expect(harness.disks[0].hasFailed && partition.isLed == !hasPeer)
    }

    @Test func `a segment that could not be sent is scrubbed at once`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("t")
        _ = try harness.produce(3, to: "t")
        harness.advance(milliseconds: 1000)
        let reader = try #require(harness.broker.topology.current().topic(named: "t")?.partition(0)?.reader)
        let slice = try #require(try reader.read(from: 0, maxBytes: 1, bound: 3, minOneBatch: true))
        try harness.disks[0].truncate(slice.file.id, to: 70)
        harness.advance(milliseconds: 1000)
        #expect(harness.control.services.scrubber.lostCount == 0)
        harness.control.deliver(
            ReplicaFault.segmentUnreadable(harness.disks[0], slice.file.id), now: harness.now)
        harness.advance(milliseconds: 1000)
        #expect(harness.control.services.scrubber.lostCount == 1)
    }
}
