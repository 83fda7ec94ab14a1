import Messages
import Ports
import SimulatedDisk
import Testing

@testable import BrokerRuntime
@testable import Partitions

struct DescriptorRetryTests {
    @Test func `a log that could not be created for lack of descriptors is created later`() throws {
        let harness = try BrokerHarness(disks: [SimulatedDisk(name: "a"), SimulatedDisk(name: "b")])
        try harness.createTopic("other")
        harness.disks[1].fail(.open, with: .tooManyOpenFiles, times: 1000)
        try harness.createTopic("t")
        harness.advance(milliseconds: 1000)
        #expect(try harness.produce(1, to: "t").errorCode != 0)
        #expect(harness.lines.count { $0.message.hasPrefix("Out of file descriptors") } == 1)
        #expect(harness.broker.disks[1].standing == .open)
        harness.disks[1].clearFaults()
        harness.advance(milliseconds: 1000)
        #expect(try harness.produce(1, to: "t").errorCode == 0)
    }
}
