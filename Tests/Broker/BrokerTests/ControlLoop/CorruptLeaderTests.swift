import Messages
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

struct CorruptLeaderTests {
    @Test(arguments: [false, true])
    func `a corrupt leader reports its replica lost only if another is in sync`(hasPeer: Bool) throws {
        let harness = try BrokerHarness()
        let control = harness.control
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        let partition = try #require(control.loop.schedule.partition(key))
        var change = PartitionChange(partitionEpoch: 1)
        (change.replicas, change.directories, change.isr) = (
            [1, 2], [.zero, .zero], hasPeer ? [1, 2] : [1]
        )
        control.loop.image.replay(.partitionChanged(key, change), at: control.loop.image.lastOffset + 1)
        control.services.losses.replaceCorrupt(partition)
        var reported: [UUID128] = []
        for case .command(_, let command) in control.takeOutbound().messages(QuorumRequest.self) {
            if case .setDirectories(_, _, let places) = command { reported += places.map(\.directory) }
        }
        #expect(reported == (hasPeer ? [ReplicaDirectory.lost] : []))
        #expect(partition.isLed == !hasPeer)
        #expect(harness.disks[0].exists("t-0"), "the data stays until another replica leads")
    }

    @Test(arguments: [false, true])
    func `a corrupt follower waits for its turn, and stays if another replica has left`(hasOtherLeft: Bool)
        throws
    {
        let harness = try BrokerHarness()
        let loop = harness.control.loop
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        let partition = try #require(loop.schedule.partition(key))
        var change = PartitionChange(partitionEpoch: 1)
        (change.replicas, change.directories, change.isr, change.leader) = (
            [1, 2], [.zero, .zero], [1, 2], 2
        )
        loop.image.replay(.partitionChanged(key, change), at: loop.image.lastOffset + 1)
        harness.control.services.losses.replaceCorrupt(partition)
        #expect(partition.offlineReason == nil)
        (change.partitionEpoch, change.isr, change.leader) = (2, [1], 1)
        if hasOtherLeft { loop.image.replay(.partitionChanged(key, change), at: loop.image.lastOffset + 1) }
        harness.broker.health.confirmMetadata(asOf: loop.now.adding(milliseconds: 2000))
        harness.fireTimers(afterMs: 2000)
        #expect((partition.offlineReason == nil) == hasOtherLeft)
    }

    @Test func `a corrupt follower is given up once the ISR is complete again`() throws {
        let harness = try BrokerHarness()
        let loop = harness.control.loop
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        let partition = try #require(loop.schedule.partition(key))
        for (epoch, isr): (Int32, [BrokerID]) in [(1, [1, 2]), (2, [1, 2, 3])] {
            var change = PartitionChange(partitionEpoch: epoch)
            (change.replicas, change.directories, change.isr, change.leader) = (
                [1, 2, 3], [.zero, .zero, .zero], isr, 2
            )
            loop.image.replay(.partitionChanged(key, change), at: loop.image.lastOffset + 1)
            if epoch == 1 { harness.control.services.losses.replaceCorrupt(partition) }
            harness.pass(seconds: 6)
            #expect((partition.offlineReason == nil) == (epoch == 1))
        }
    }
}
