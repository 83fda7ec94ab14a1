import Journal
import Testing
import Vocabulary

struct BacklogPaceTests {
    private func slices(
        _ pace: inout BacklogPace, of total: Int, perSecond: Double, everyMs: Int64 = BacklogPace.sliceMs
    ) -> [Int] {
        var (taken, left) = ([Int](), total)
        while left > 0, taken.count < 1000 {
            let now = Instant(nanoseconds: 0).adding(milliseconds: Int64(taken.count) * everyMs)
            taken.append(pace.take(of: left, perSecond: perSecond, windowMs: 4000, at: now))
            left -= taken[taken.count - 1]
        }
        return taken
    }

    @Test(arguments: [1, 37, 10_000]) func `a paused backlog is spread evenly over the window`(total: Int) {
        var pace = BacklogPace()
        let taken = slices(&pace, of: total, perSecond: 0)
        #expect((100...101).contains(taken.count) && taken.max() == (total + 99) / 100)
    }

    @Test func `a small backlog goes at the preferred rate, also after a large one`() {
        var pace = BacklogPace()
        _ = slices(&pace, of: 10_000, perSecond: 50)
        #expect(slices(&pace, of: 7, perSecond: 50) == [2, 2, 2, 1])
    }

    @Test func `late slices grow only to keep the window`() {
        var pace = BacklogPace()
        #expect(slices(&pace, of: 6, perSecond: 50, everyMs: 400) == [2, 2, 2])
        #expect(slices(&pace, of: 100, perSecond: 50, everyMs: 2000) == [2, 50, 48])
    }
}
