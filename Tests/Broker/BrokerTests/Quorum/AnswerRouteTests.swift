import Consensus
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Peers
@testable import Quorum

/// Two brokers have two connections between them, and each learns at its own time when one breaks.
struct AnswerRouteTests {
    private let harness: BrokerHarness

    init() throws { harness = try BrokerHarness() }

    /// The questions answered on it since the last look, by their numbers.
    private func answers(on connection: BrokerConnection) throws -> [UInt64] {
        var answered: [UInt64] = []
        while case .bytes(let bytes)? = connection.output.first()?.piece {
            var rest = Array(bytes)[...]
            while !rest.isEmpty {
                let length = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
                if case .answer(let id, _) = try PeerFrame(decoding: Array(rest.dropFirst(4).prefix(length))) {
                    answered.append(id)
                }
                rest = rest.dropFirst(4 + length)
            }
            connection.output.consume(bytes.count)
        }
        return answered
    }

    @Test func `a question is answered on the connection that it came on`() throws {
        let older = harness.dialedByPeer()
        let newer = harness.dialedByPeer()
        harness.send(.ask(id: 7, .readIndex), on: older)
        harness.send(.ask(id: 8, .readIndex), on: newer)
        #expect(try answers(on: older) == [7])
        #expect(try answers(on: newer) == [8])
    }

    @Test func `a stranger's frame is no longer than a hello`() {
        let known = harness.dialedByPeer()
        #expect(harness.quorum.isAcceptable(frameLength: PeerFrame.bytesMax, on: known))
        let stranger = harness.quorum.open(listener: "CONTROLLER", peer: "10.0.0.9", now: harness.now)
        #expect(!harness.quorum.isAcceptable(frameLength: PeerFrame.helloBytesMax + 1, on: stranger))
        var bytes: [UInt8] = [0, 1, 0, 1, 0]  // It announces 64 KiB and one.
        _ = bytes.withUnsafeMutableBytes { harness.quorum.received(stranger, $0, now: harness.now) }
        #expect(stranger.isClosing)
    }

    @Test func `one whose connection has ended is answered nowhere`() throws {
        harness.holdsSyncs = true
        let older = harness.dialedByPeer()
        let newer = harness.dialedByPeer()
        harness.send(.ask(id: 7, .metadata(.autoCreateTopics(["t"]))), on: older)
        harness.quorum.closed(older)
        harness.releaseSyncs()
        #expect(try answers(on: newer) == [])
    }
}
