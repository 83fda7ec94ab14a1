import Testing
import Vocabulary

@testable import Consensus

/// Voter 2 returns with an empty log. It may have helped voter 3 to a newer term, and forgotten that too.
struct StaleLeaderTests {
    private func leader(of voters: VoterSet = voterSet(1, 2, 3)) -> Dialogue {
        var one = Dialogue(voters: voters)
        one.lead()
        _ = one.outgoing(to: 2)
        _ = one.hear(.matched(term: 1, durable: 1), from: 2)
        one.propose(1)
        return one
    }

    private func refill(_ one: inout Dialogue) {
        let round = one.raft.office.round
        _ = one.hear(.mismatch(term: 1, hint: .start, round: round), from: 2)
        _ = one.hear(.matched(term: 1, durable: 0, round: round), from: 2)
        _ = one.outgoing(to: 2)
        _ = one.hear(.matched(term: 1, durable: 2, round: round), from: 2)
    }

    @Test func `a leader that hears only a wiped voter commits nothing and steps down`() {
        var one = leader()
        for _ in 0..<11 {
            refill(&one)
            _ = one.pass(milliseconds: 100)
        }
        #expect(one.raft.committed == 1)
        #expect(one.raft.role != .leader)
    }

    @Test func `a wiped voter counts again once the others have confirmed the leader in a later round`() {
        var one = leader()
        refill(&one)
        _ = one.hear(.matched(term: 1, durable: 0, round: 1), from: 3)
        refill(&one)
        #expect(one.raft.committed == 1)
        _ = one.wake()
        _ = one.hear(.matched(term: 1, durable: 0, round: 2), from: 3)
        refill(&one)
        #expect(one.raft.committed == 2)
    }

    @Test func `the leader of two voters refills the other at once`() {
        var one = leader(of: voterSet(1, 2))
        refill(&one)
        #expect(one.raft.committed == 2)
    }
}
