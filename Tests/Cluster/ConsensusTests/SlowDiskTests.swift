import Testing
import Vocabulary

@testable import Consensus

struct SlowDiskTests {
    private func stand(_ one: inout Dialogue) {
        _ = one.wake()
        _ = one.hear(.of(term: one.raft.term.value + 1, .preVoteResponse(isGranted: true)), from: 2)
    }

    @Test func `a candidate waits for its own fsync, and as long again for its voters'`() {
        var one = Dialogue()
        stand(&one)
        one.raft.excludePersistence(nanoseconds: 2_000_000_000)
        _ = one.pass(milliseconds: 4100)
        _ = one.hear(.of(term: 1, .voteResponse(isGranted: true)), from: 2)
        #expect(one.raft.role == .leader)
    }

    @Test func `failed elections lengthen the next, until there is a leader`() {
        var one = Dialogue()
        for factor: Int64 in [1, 1, 2, 4, 8, 8] {
            stand(&one)
            #expect((500 * factor...1000 * factor).contains(one.raft.nextWake.milliseconds(since: one.now)))
        }
        _ = one.hear(.append(term: 6, after: .start), from: 2)
        stand(&one)
        #expect(one.raft.role == .candidate && one.raft.nextWake.milliseconds(since: one.now) <= 1000)
    }
}
