import Testing
import Vocabulary

@testable import Consensus

struct LogTrustTests {
    private func voter(_ trust: LogTrust, of voters: VoterSet = voterSet(1, 2, 3)) -> Dialogue {
        var one = Dialogue(voters: voters, log: [position(4, 1)])
        one.raft.trust = trust
        return one
    }

    /// Whether the replica becomes leader with the votes of these others.
    private func wins(_ one: Dialogue, full: [Int32] = [], provisional: [Int32] = []) -> Bool {
        var one = one
        _ = one.pass(milliseconds: 2000)
        for body in [RaftMessage.Body.preVoteResponse(isGranted: true), .voteResponse(isGranted: true)] {
            for id in full + provisional {
                _ = one.hear(RaftMessage(term: 2, body, isProvisional: provisional.contains(id)), from: id)
            }
        }
        return one.raft.role == .leader
    }

    @Test func `a provisional vote never decides an election`() {
        #expect(wins(voter(.verified), full: [2]))
        #expect(!wins(voter(.verified), provisional: [2]))
        #expect(!wins(voter(.suspect), full: [2]))
        #expect(!wins(voter(.suspect, of: voterSet(1))))
        #expect(!wins(voter(.verified, of: voterSet(1, 2, 3, 4, 5)), full: [2], provisional: [3]))
    }

    @Test func `one vote more than a majority wins, even if all are provisional`() {
        #expect(wins(voter(.suspect), provisional: [2, 3]))
        #expect(wins(voter(.suspect, of: voterSet(1, 2)), provisional: [2]))
        #expect(wins(voter(.suspect, of: voterSet(1, 2, 3, 4, 5)), provisional: [2, 3, 4]))
    }

    @Test(arguments: [LogTrust.restarted(until: at(0)), .suspect])
    func `an empty log wins only with the vote of every voter`(trust: LogTrust) {
        var one = Dialogue(voters: voterSet(1, 2, 3, 4, 5), hardState: HardState(term: 1))
        one.raft.trust = trust
        #expect(!wins(one, full: [2, 3, 4]))
        #expect(wins(one, full: [2, 3, 4, 5]))
        _ = one.step(.connected(to: key(3)))
        #expect(one.raft.missingFounders == [key(2), key(4), key(5)])
    }

    @Test func `a restarted voter counts in full after its wait`() {
        #expect(!wins(voter(.restarted(until: at(3000))), full: [2]))
        #expect(wins(voter(.restarted(until: at(1000))), full: [2]))
    }

    @Test func `a suspect voter marks the votes that it grants`() {
        var one = voter(.suspect)
        let effects = one.hear(.of(term: 2, .voteRequest(last: position(4, 1), isTransfer: false)), from: 2)
        #expect(
            effects.last
                == .send(
                    RaftMessage(term: 2, .voteResponse(isGranted: true), isProvisional: true), to: key(2)))
    }

    @Test
    func `a voter is verified once a commit of the leader's term is durable, and does not vote again in it`()
    {
        var one = voter(.suspect)
        _ = one.hear(.append(term: 3, after: position(4, 1), committed: 4), from: 2)
        #expect(one.raft.trust == .suspect)
        _ = one.hear(.append(term: 3, after: position(4, 1), position(6, 3), committed: 9), from: 2)
        _ = one.step(.durable(end: 6))
        _ = one.hear(.append(term: 3, after: position(6, 3), position(9, 3), committed: 9), from: 2)
        #expect(one.raft.trust == .suspect)
        #expect(one.step(.durable(end: 9)).first == .persist(HardState(term: 3, votedFor: key(2))))
        #expect(one.raft.trust == .verified)
    }
}
