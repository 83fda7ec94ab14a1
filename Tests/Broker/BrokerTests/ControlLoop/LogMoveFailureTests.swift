import CommitLog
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

struct LogMoveFailureTests {
    private let source = SimulatedDisk(name: "source")
    private let destination = SimulatedDisk(name: "destination")
    private let harness: BrokerHarness
    private let key: TopicIDPartition

    /// Three records that are not fsynced yet.
    init() throws {
        harness = try BrokerHarness(disks: [destination, source])
        try harness.createTopic("other")
        try harness.createTopic("t", configs: ["write.caching": "true"])
        _ = try harness.produce(3, to: "t")
        key = try #require(harness.broker.topology.current().topic(named: "t")?.partition(0)).key
    }

    private var location: String? { harness.control.loop.schedule.partition(key)?.disk.disk.name }

    private func move(to index: Int) {
        harness.queueMove(of: key, to: index)
        harness.settle()
    }

    @Test func `a log that returns to a full disk is fsynced`() throws {
        source.fail(.open, with: .noSpace, times: .max)
        move(to: 0)
        #expect(source.hasFailed && location == "source")
        #expect(try harness.control.loop.schedule.partition(key)?.withLog { log, _ in log.syncedOffset } == 3)
    }

    @Test func `the copy is kept if the source fails after it was marked incomplete`() throws {
        source.fail(.sync, with: .io(5), times: .max)
        move(to: 0)
        #expect(harness.control.loop.schedule.partition(key)?.offlineReason != nil)
        for disk in harness.disks { disk.crash() }
        try harness.restart()
        #expect(try harness.endOffset("t") == 3)
    }

    @Test func `the directory of an earlier move is removed first`() throws {
        destination.setBytes([1], of: "t-0/00000000000000000000.log")
        try harness.control.loop.directories[0].directory?.markIncomplete(
            TopicPartition(topic: "t", partition: 0))
        move(to: 0)
        #expect(location == "destination")
        #expect(try harness.endOffset("t") == 3)
    }

    @Test(arguments: [false, true])
    func `a move that hangs in its last step leaves the ISR to the other replicas`(hasPeer: Bool) throws {
        let loop = harness.control.loop
        let partition = try #require(loop.schedule.partition(key))
        harness.queueMove(of: key, to: 0)
        while partition.offlineReason == nil, harness.step() {}
        harness.holdsWork = true
        harness.settle()
        try #require(harness.heldWork.contains { $0.work is LogMove } && partition.offlineReason != nil)
        var change = PartitionChange(partitionEpoch: 9)
        (change.replicas, change.directories, change.isr) = (
            [1, 2], [.zero, .zero], hasPeer ? [1, 2] : [1]
        )
        loop.image.replay(.partitionChanged(key, change), at: loop.image.lastOffset + 1)
        harness.fireTimers(afterMs: 3000)
        var reported: [UUID128] = []
        for case .command(_, let command) in harness.control.takeOutbound().messages(QuorumRequest.self) {
            if case .setDirectories(_, _, let places) = command { reported += places.map(\.directory) }
        }
        #expect(reported == (hasPeer ? [ReplicaDirectory.lost] : []))
    }
}
