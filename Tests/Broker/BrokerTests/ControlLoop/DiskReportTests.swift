import CommitLog
import HashTreeCollections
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

/// What a broker tells the controller of its disks and of what lies there.
struct DiskReportTests {
    private let harness: BrokerHarness
    private var control: ControlLoop { harness.control }

    init() throws { harness = try BrokerHarness() }

    /// The reports that the control loop gives to the quorum: their numbers, and what they call full.
    private func reports() -> [(id: UInt64, full: [UUID128])] {
        control.takeOutbound().compactMap { effect in
            guard case .command(let id, .strainDirectories(_, _, let full, _))? = effect.message(QuorumRequest.self) else { return nil }
            return (id, full)
        }
    }

    @Test func `a full disk that has room again is reported as often as the controller knows otherwise`() throws {
        let me = harness.broker.config.nodeID
        let other = BrokerRegistration(id: BrokerID(me.value + 1), epoch: 1, incarnation: .zero, endpoints: [], isFenced: false)
        control.loop.image.replay(.brokerRegistered(other), at: control.loop.image.lastOffset + 1)
        let disk = control.loop.directories[0].disk
        control.services.disks.failed(disk, DiskError(.noSpace, "write", "orders-0"))
        let first = try #require(reports().first)
        #expect(first.full == [disk.directoryID])

        #expect(disk.set(.open, available: .max))
        control.services.disks.measureSpaceNow()
        control.services.disks.reportToController()
        #expect(reports().isEmpty, "it could overtake the first, which is on its way")

        control.loop.image.replay(
            .brokerDirectoriesStrained(me, epoch: control.loop.brokerEpoch, full: first.full, strained: []), at: control.loop.image.lastOffset + 1)
        control.deliver(QuorumNews.commandEnded(id: first.id, .success(.done)), now: harness.now)
        control.services.disks.reportToController()
        let second = try #require(reports().first)
        #expect(second.full == [])
        control.deliver(QuorumNews.commandEnded(id: second.id, .failure(QuorumNews.noLeader)), now: harness.now)
        control.services.disks.reportToController()
        #expect(reports().first?.full == [], "the controller has not heard of it")
    }

    @Test func `an older topic's log in a new topic's place is no loss`() throws {
        try harness.createTopic("orders")
        let topic = try #require(harness.broker.topology.current().byName["orders"])
        let me = harness.broker.config.nodeID
        let replicas = [me, BrokerID(me.value + 1)]
        var job = LogOpenJob(
            id: TopicPartition(topic: "orders", partition: 0), topicID: topic.id,
            state: PartitionState(replicas: replicas, directories: [.zero, .zero], isr: replicas, leader: me), config: topic.config,
            directory: 0, exists: true, isHere: true, recovery: RecoveryStart(), disk: harness.disks[0], checkpoints: nil)
        let leftover = OpenedLog.failed(.inconsistentTopicID(path: "orders-0", expected: topic.id, found: .zero))
        #expect(control.services.losses.flaw(of: job, leftover) == nil, "with both replicas so, nobody could lead")
        job.highWatermark = 1
        #expect(control.services.losses.flaw(of: job, leftover) != nil, "there was a log of the new topic's here")
    }
}
