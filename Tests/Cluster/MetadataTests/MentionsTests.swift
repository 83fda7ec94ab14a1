import Testing

@testable import Controller
@testable import Metadata

struct MentionsTests {
    @Test func `a name that is repeated is told apart where it stands first, and again`() {
        let names = ["a", "b", "a", "c", "a", "b"]
        var mentions = Mentions(names)
        #expect(names.map { mentions.next($0) } == [.first, .first, .again, .only, .again, .again])
        #expect(mentions.isRepeated("a"))
        #expect(!mentions.isRepeated("c"))
    }

    /// Counts how often names are compared: work that a clock would measure badly.
    private struct Counted: Hashable {
        final class Count { var comparisons = 0 }
        let name: Int
        let count: Count

        static func == (a: Self, b: Self) -> Bool {
            a.count.comparisons += 1
            return a.name == b.name
        }
        func hash(into hasher: inout Hasher) { hasher.combine(name) }
    }

    @Test func `the work grows with the names, not with their square`() {
        let count = Counted.Count()
        let names = (0..<20_000).map { Counted(name: $0 % 10_000, count: count) }
        var mentions = Mentions(names)
        #expect(names.count { mentions.next($0) == .first } == 10_000)
        #expect(count.comparisons < 20 * names.count, "\(count.comparisons) comparisons")
    }
}
