import CommitLog
import Messages
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import Metadata
@testable import Partitions
@testable import Replicas

struct LogReporterTests {
    /// Broker 1 loses its log while broker 2 leads, and then the partition has no leader.
    private func report(isr: [BrokerID], uncleanEpoch: LeaderEpoch? = nil) throws -> LogReport? {
        let harness = try BrokerHarness()
        let key = TopicIDPartition(topic: try harness.createTopic("t").topicId, partition: 0)
        let (disk, id) = (SimulatedDisk(), TopicPartition(topic: "t", partition: 0))
        let log = try Log.create(
            disk: disk, topicPartition: id, topicID: key.topic, config: LogConfig(), now: 0)
        let partition = Partition(
            id: id, topicID: key.topic, disk: BrokerDisk(disk: disk, directoryID: .zero), log: log,
            writeCaching: false)
        var image = harness.control.loop.image
        var reporter = LogReporter(broker: 1)
        reporter.noteLoss(of: key, highWatermark: 7, isTotal: true)
        for (epoch, leader, isr): (Int32, BrokerID, [BrokerID]) in [(10, 2, isr), (11, .none, [])] {
            var change = PartitionChange(partitionEpoch: epoch)
            (change.replicas, change.directories, change.isr) = ([1, 2], [.zero, .zero], isr)
            (change.leader, change.leaderEpoch, change.uncleanEpoch) = (
                leader, LeaderEpoch(epoch), uncleanEpoch
            )
            image.apply(.partitionChanged(key, change))
            _ = partition.become(try #require(image.partition(key.topic, 0)), on: 1)
            reporter.note([.partitionChanged(key, change)], in: image)
        }
        return reporter.takeDue(at: harness.now.instant, image, corrupt: []) { _ in partition }.first?.first
    }

    @Test func `a loss is still reported after the partition has had a leader`() throws {
        let report = try report(isr: [2])
        #expect(report?.condition == .refilling && report?.highWatermark == 7)
    }

    @Test func `a loss is not reported once the replica has been in the ISR`() throws {
        let report = try report(isr: [1, 2])
        #expect(report?.condition == .verified && report?.highWatermark == 0)
    }

    @Test func `an unclean election voids the former high watermark`() throws {
        let report = try report(isr: [2], uncleanEpoch: 10)
        #expect(report?.condition == .refilling && report?.highWatermark == 0)
    }
}
