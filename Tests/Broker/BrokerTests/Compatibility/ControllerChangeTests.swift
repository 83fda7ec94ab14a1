import BrokerCore
import Messages
import Metadata
import Records
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

/// Admin requests whose command finds no controller.
struct ControllerChangeTests {
    private let harness: BrokerHarness

    init() throws {
        harness = try BrokerHarness()
        harness.settles = false
    }

    /// Passes the request to the control loop, and withholds its command from the quorum.
    private func interceptCommand() throws -> UInt64 {
        for message in harness.loop.takeOutbound().messages(RoutedRequest.self) {
            harness.control.deliver(message, now: harness.now)
        }
        var command: UInt64?
        for case .command(let id, _) in harness.control.takeOutbound().messages(QuorumRequest.self) {
            command = id
        }
        return try #require(command)
    }

    private func failCommand() throws {
        let news = QuorumNews.commandEnded(id: try interceptCommand(), .failure(QuorumNews.noLeader))
        harness.control.deliver(news, now: harness.now)
        harness.settle()
    }

    @Test func `a reassignment reports NOT_CONTROLLER at the top level`() throws {
        harness.send(AlterPartitionReassignmentsRequest())
        try failCommand()
        let response = try harness.answer(to: AlterPartitionReassignmentsRequest.self)
        #expect(response?.errorCode == ErrorCode.notController.rawValue)
    }

    @Test func `an election is retried with the next controller, until its timeout`() throws {
        var request = ElectLeadersRequest()
        (request.topicPartitions, request.timeoutMs) = (nil, 100)
        harness.send(request)
        try failCommand()
        #expect(try harness.answer(to: ElectLeadersRequest.self)?.errorCode == 0)

        harness.send(request)
        _ = try interceptCommand()
        harness.advance(milliseconds: 100)
        #expect(
            try harness.answer(to: ElectLeadersRequest.self)?.errorCode == ErrorCode.requestTimedOut.rawValue)
    }
}
