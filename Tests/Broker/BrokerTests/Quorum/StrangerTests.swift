import Consensus
import Messages
import Peers
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Quorum

/// Whoever reaches the controllers' port and knows the cluster's id can say what he likes.
struct StrangerTests {
    @Test func `a stranger's vote for himself moves no term, and is logged once`() throws {
        let harness = try BrokerHarness()
        let term = harness.quorum.member.term
        let connection = harness.dialedByPeer(9)
        let last = LogPosition(end: 1_000_000, term: 1)
        for next in [LeaderEpoch(.max), LeaderEpoch(term.value + 1)] {
            for _ in 0..<100 {
                let vote = RaftMessage(term: next, .voteRequest(last: last, isTransfer: true))
                harness.send(.raft(vote, payload: []), on: connection)
            }
        }
        #expect(harness.quorum.member.term == term)
        #expect(harness.quorum.member.isLeader)
        let lines = harness.lines.filter { $0.message.hasPrefix("Ignored a Raft message") }
        #expect(lines.count == 2)  // A term that cannot be, and a stranger.
        try harness.createTopic("still.there")
        #expect(try harness.metadata(["still.there"]).topics.first?.errorCode == 0)
    }
}
