import Messages
import Metadata
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

/// The second disk hangs while it renames the directory of the deleted topic `old`.
struct HungDiskTests {
    private let harness: BrokerHarness

    init() throws {
        harness = try BrokerHarness(disks: [SimulatedDisk(name: "a"), SimulatedDisk(name: "b")])
        try harness.createTopic("first")
        try harness.createTopic("old")
        var request = DeleteTopicsRequest()
        (request.topicNames, request.timeoutMs) = (["old"], 60_000)
        harness.holdsWork = true
        harness.send(request, version: 5)
        harness.holdsWork = false
        harness.advance(milliseconds: DirectoryOrders.stallMs)
        harness.peer = harness.connect()
    }

    @Test func `new topics are created on the healthy disk`() throws {
        #expect(try harness.createTopic("new", partitions: 2).errorCode == 0)
        #expect(try harness.produce(1, to: "new", partition: 1).errorCode == 0)
        #expect(harness.disks[0].exists("new-0") && harness.disks[0].exists("new-1"))
        harness.releaseWork()
        try harness.createTopic("later")
        #expect(harness.disks[1].exists("later-0"))
    }

    @Test func `only a partition of the same name waits for the hung disk`() throws {
        harness.send(BrokerHarness.creation(of: "old", 1))
        harness.peer = harness.connect()
        #expect(try harness.createTopic("new").errorCode == 0)
        #expect(harness.disks.map { $0.exists("old-0") } == [false, true])
        harness.releaseWork()
        #expect(harness.disks.map { $0.exists("old-0") } == [true, false])
        #expect(try harness.produce(1, to: "old").baseOffset == 0)
    }
}
