import Consensus
import Testing
import Vocabulary

@testable import MetadataLog
@testable import Quorum

struct TermHistoryTests {
    /// Term `n` begins at offset `10 * n`.
    private func history(_ terms: ClosedRange<Int32>, at timestamp: Timestamp = 1) -> TermHistory {
        var history = TermHistory()
        for term in terms {
            history.append(
                LoggedEntry(
                    offset: Offset(Int64(term) * 10), term: LeaderEpoch(term), timestamp: timestamp,
                    entry: .leaderChange(ReplicaHarness.key(1))))
        }
        return history
    }

    @Test func `only the terms that both logs know are compared`() {
        #expect(!history(1...3).reusesTerm(of: history(3...5)))
        #expect(history(1...3).reusesTerm(of: history(3...5, at: 2)))
        #expect(!history(1...3).reusesTerm(of: history(4...5, at: 2)))
    }

    @Test func `a position has the term of the entry before it`() {
        #expect(!history(2...3).contradicts(LogPosition(end: 30, term: 2)))
        #expect(history(2...3).contradicts(LogPosition(end: 31, term: 2)))
        #expect(!history(2...3).contradicts(LogPosition(end: 20, term: 1)))
        #expect(history(2...3).prefix(below: 30) == history(2...2))
    }

    @Test func `the oldest term is dropped at the limit`() {
        let last = Int32(TermHistory.termsMax) + 1
        #expect(history(1...last) == history(2...last))
    }

    @Test func `a history does not begin in the middle of a term`() {
        var history = TermHistory()
        history.append(LoggedEntry(offset: 15, term: 1, timestamp: 1, entry: .voters(.empty)))
        #expect(history.isEmpty)
    }
}
