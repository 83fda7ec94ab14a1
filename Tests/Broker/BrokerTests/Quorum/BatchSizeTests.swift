import Consensus
import Coordination
import Messages
import Metadata
import Peers
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import MetadataLog
@testable import Quorum

/// Nothing large stands in the way of heartbeats: not in the log, not on the way to the leader, and nothing at all beyond a bound.
struct BatchSizeTests {
    private static func write(_ path: String, bytes: Int) -> CoordinationCommand {
        let data = [UInt8](repeating: 7, count: bytes)
        return .write(.create(path: path, data: data, acl: .open, kind: .persistent), by: .cluster(through: 1))
    }

    /// How many proposals are in each batch, for commands whose entries have about so many bytes.
    private func batches(_ commands: [[Int]]) -> [Int] {
        var proposals = Proposals()
        for command in commands {
            proposals.beginCommand()
            for bytes in command {
                var tree = Coordination()
                let decision = tree.decide(Self.write("/n", bytes: bytes), zxid: 1, at: 0)
                guard case .commit(let transaction, _) = decision else { return [] }
                proposals.add(.transaction(QuorumTransaction(coordination: transaction)), at: 0)
            }
        }
        return proposals.takeBatches().map(\.count)
    }

    @Test func `batches are cut between commands, and never within one`() {
        let half = Proposals.batchBytesMax / 2 - 100
        #expect(batches([[1], [1, 1], [1]]) == [4])
        #expect(batches([[half], [half], [1000], [1]]) == [2, 2])
        #expect(batches([[1], [half, half, half, half], [1]]) == [1, 4, 1])
        #expect(batches([[half, 1000], [half, 1]]) == [2, 2])
    }

    @Test func `what is decided in one turn is several batches when it is much`() throws {
        let harness = try BrokerHarness()
        let first = harness.quorum.member.replica.endOffset
        for number in 0..<4 {
            harness.quorum.member.questions.ask(.coordination(Self.write("/n\(number)", bytes: 400_000)), for: .nobody)
        }
        harness.settle()
        let log = harness.quorum.member.replica.log
        let end = try log.end(from: first, bytesMax: 1)
        #expect(end == first + 2)
        #expect(try log.end(from: end, bytesMax: 1) == first + 4)
        #expect(harness.quorum.member.appliedOffset == first + 4)
    }

    @Test func `questions to the leader wait for room on the way, in their order`() throws {
        let harness = try ReplicaHarness()
        let leader = harness.follow(2)
        for number in 0..<10 {
            harness.quorum.member.questions.ask(.coordination(Self.write("/n\(number)", bytes: 400_000)), for: .nobody)
        }
        #expect(leader.output.byteCount < 2 << 20)
        var paths: [String] = []
        for _ in 0..<10 {
            for frame in harness.takeFrames(from: leader) {
                guard case .ask(_, .coordination(.write(.create(let path, _, _, _), _))) = frame else { continue }
                paths.append(path)
            }
            #expect(leader.output.byteCount < 2 << 20)
            _ = harness.quorum.takeDirty()  // As the host does after each round of sending.
        }
        #expect(paths == (0..<10).map { "/n\($0)" })
    }

    /// Two brokers have two connections between them, and what goes on one can overtake what waits on the other.
    @Test func `questions to the leader stay on one connection, as long as it stands`() throws {
        let harness = try ReplicaHarness()
        func paths(_ connection: BrokerConnection) -> [String] {
            harness.takeFrames(from: connection).compactMap { frame in
                if case .ask(_, .coordination(.write(.create(let path, _, _, _), _))) = frame { path } else { nil }
            }
        }
        func ask(_ path: String) { harness.quorum.member.questions.ask(.coordination(Self.write(path, bytes: 1)), for: .nobody) }
        let older = harness.follow(2)
        ask("/a")
        let newer = harness.follow(2)
        ask("/a/b")
        #expect(paths(older) == ["/a", "/a/b"])
        #expect(paths(newer) == [])
        harness.quorum.closed(older)
        ask("/c")
        #expect(paths(newer) == ["/c"])
    }

    @Test func `a configuration value has Kafka's limit, and gets Kafka's answer`() throws {
        let harness = try BrokerHarness()
        try harness.createTopic("t")
        // No request can bring a longer one, but a list can grow to that.
        func list(_ partitions: Range<Int>) -> String { partitions.map { "\($0):1" }.joined(separator: ",") }
        let name = "leader.replication.throttled.replicas"
        #expect(try harness.alter(2, "t", [(name, 0, list(1000..<5000))]).errorCode == 0)
        let result = try harness.alter(2, "t", [(name, 2, list(5000..<9000))])
        #expect(result.errorCode == ErrorCode.invalidConfig.rawValue)
        #expect(
            result.errorMessage
                == "The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.")
    }

    @Test func `a request for too much is refused as a whole`() throws {
        let harness = try BrokerHarness()
        let changes = (0..<40).map { ("k\($0)", Int8(0), String(repeating: "1", count: 32_000) as String?) }
        let result = try harness.alter(2, "t", changes)
        #expect(result.errorCode == ErrorCode.policyViolation.rawValue)
        #expect(result.errorMessage?.contains("Split it into smaller requests") ?? false)
        #expect(harness.quorum.member.requests.commandBytes == 0)
    }
}
