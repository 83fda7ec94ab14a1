import Messages
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import Broker
@testable import Loops
@testable import Partitions
@testable import Upkeep

struct CorruptLeaderTests {
    @Test(
        arguments: [(hasPeer: false, leader: 1), (true, 1), (true, 2)] as [(hasPeer: Bool, leader: BrokerID)])
    func `a corrupt replica is reported lost only if another is in sync`(hasPeer: Bool, leader: BrokerID)
        throws
    {
        let harness = try BrokerHarness()
        let control = harness.control
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        let partition = try #require(control.loop.upkeep.partition(key))
        var change = PartitionChange(partitionEpoch: 1)
        (change.replicas, change.directories, change.isr) = (
            [1, 2], [.zero, .zero], hasPeer ? [1, 2] : [1]
        )
        change.leader = leader
        control.loop.image.replay(.partitionChanged(key, change), at: control.loop.image.lastOffset + 1)
        control.services.losses.replaceCorrupt(partition)
        var reported: [UUID128] = []
        for case .post(.quorum(.request(.command(_, let command)))) in control.takeOutbound() {
            if case .setDirectories(_, _, let places) = command { reported += places.map(\.directory) }
        }
        #expect(reported == (hasPeer ? [ReplicaDirectory.lost] : []))
        #expect(partition.isLed == !hasPeer)
        #expect(harness.disks[0].exists("t-0"), "the data stays until another replica leads")
    }
}
