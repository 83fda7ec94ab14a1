import BrokerRuntime
import Partitions
import Testing

struct LoopLoadsTests {
    private let loads = LoopLoads(count: 3)

    private func moves(_ percents: [Int], of loop: Int) -> [LoopLoads.Move] {
        percents.compactMap { loads.report($0, of: LoopID(loop)) }
    }

    @Test func `traffic stays on the first loop until that remains busy`() {
        #expect(moves([40, 95, 40], of: 0) == [] && loads.preferred == LoopID(0))
        #expect(moves([95, 95, 95, 95], of: 0) == [.spread(to: LoopID(1)), .spread(to: LoopID(2))])
        #expect(moves([95, 95], of: 0) == [] && loads.preferred == LoopID(1))
    }

    @Test func `a light load returns to the first loop that has room`() {
        #expect(moves([50], of: 0) + moves(Array(repeating: 5, count: 119), of: 2) == [])
        #expect(moves([5], of: 2) == [.gather(on: LoopID(1))])
        #expect(moves(Array(repeating: 5, count: 200), of: 1) == [])
    }
}
