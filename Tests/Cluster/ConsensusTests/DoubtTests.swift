import Testing
import Vocabulary

@testable import Consensus

/// Whose words count, and how far a term may lie ahead.
struct DoubtTests {
    private static let lastTerm = Int32.max

    /// Everything that could bring another term or another leader.
    private static func claims(term: Int32) -> [RaftMessage] {
        let end = position(1_000_000, term)
        let chunk = SnapshotChunk(
            snapshot: end, position: 0, total: 1, count: 1, voters: PlacedVoterSet(offset: -1, voters: voterSet(9)), round: 1)
        let installed = SnapshotResponse(snapshot: end, received: 1, isInstalled: true, round: 1)
        return [
            .of(term: term, .preVoteResponse(isGranted: false)), .of(term: term, .voteRequest(last: end, isTransfer: false)),
            .of(term: term, .voteRequest(last: end, isTransfer: true)), .of(term: term, .voteResponse(isGranted: false)),
            .append(term: term, after: .start), .append(term: term, after: .start, position(1, term)),
            .mismatch(term: term, hint: .start), .matched(term: term, durable: 0), .of(term: term, .snapshotChunk(chunk)),
            .of(term: term, .snapshotResponse(installed)), .of(term: term, .timeoutNow),
        ]
    }

    private func follower() -> Dialogue {
        var one = Dialogue()
        _ = one.hear(.append(term: 1, after: .start), from: 2)
        return one
    }

    private func leader() -> Dialogue {
        var one = Dialogue()
        one.lead()
        return one
    }

    @Test(arguments: [2, lastTerm]) func `who is no voter moves no term and unseats no leader`(term: Int32) {
        for one in [leader(), follower()] {
            for claim in Self.claims(term: term) {
                var one = one
                let before = (one.raft.hardState, one.raft.role, one.raft.leader, one.raft.nextWake)
                #expect(one.hear(claim, from: 9) == [.ignored(claim, from: key(9), .stranger)])
                #expect((one.raft.hardState, one.raft.role, one.raft.leader, one.raft.nextWake) == before)
            }
        }
    }

    @Test func `nor does a stranger win a voter that has just lost its leader`() {
        var one = follower()
        _ = one.step(.connectionLost(to: key(2)))
        for claim in Self.claims(term: 2) { _ = one.hear(claim, from: 9) }
        #expect(one.raft.hardState == HardState(term: 1))
        #expect(
            one.hear(.of(term: 2, .preVoteRequest(last: position(9, 1))), from: 9) == [
                .send(.of(term: 1, .preVoteResponse(isGranted: false)), to: key(9))
            ])
        let vote = RaftMessage.of(term: 2, .voteResponse(isGranted: true))
        #expect(one.hear(.of(term: 2, .voteRequest(last: .start, isTransfer: false)), from: 3).last == .send(vote, to: key(3)))
    }

    @Test func `thesis §4.2.2: a voter that misses a leader for long may not know who votes now, and hears everybody`() {
        var one = follower()
        _ = one.step(.connectionLost(to: key(2)))
        one.now = at(3_000)
        let request = RaftMessage.of(term: 9, .voteRequest(last: .start, isTransfer: false))
        #expect(one.hear(request, from: 4).last == .send(.of(term: 9, .voteResponse(isGranted: true)), to: key(4)))
        _ = one.hear(.append(term: 9, after: .start), from: 4)
        #expect(one.raft.leader == key(4))
    }

    @Test func `who was a voter is known as long as the log says so`() {
        let sets = [PlacedVoterSet(offset: 0, voters: voterSet(1, 2, 3)), PlacedVoterSet(offset: 1, voters: voterSet(1, 2))]
        var one = Dialogue()
        _ = one.hear(.append(term: 1, after: .start, position(2, 1), voterSets: sets), from: 2)
        #expect(one.hear(.mismatch(term: 2, hint: .start), from: 3).first == .persist(HardState(term: 2)))
    }

    @Test func `a term to which no elections can have led is not believed of voters either`() {
        let highest = LeaderEpoch.highest(by: 1_800_000_000_000)
        #expect(highest > 30_000_000)
        #expect(highest < 40_000_000)
        for one in [leader(), follower()] {
            for claim in Self.claims(term: highest.value + 1) {
                var one = one
                one.raft.termMax = highest
                #expect(one.hear(claim, from: 3) == [.ignored(claim, from: key(3), .implausibleTerm)])
            }
        }
    }

    @Test func `a voter that was away for long goes where the others are at once`() {
        var one = Dialogue()
        one.raft.termMax = .highest(by: 0)
        _ = one.hear(.append(term: 900_000, after: .start), from: 2)
        #expect(one.raft.leader == key(2))
        #expect(one.raft.term == 900_000)
    }

    @Test func `wherever forged messages have driven the term, there is a higher one a second later`() {
        let now: Timestamp = 1_900_000_000_000
        let later = Timestamp(milliseconds: now.milliseconds + 1000)
        #expect(LeaderEpoch.highest(by: later).value == LeaderEpoch.highest(by: now).value + 1)
    }
}
