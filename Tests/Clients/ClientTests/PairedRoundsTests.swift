import Admin
@testable import BenchLoad
import Testing

struct PairedRoundsTests {
    private func pair(_ a: [Double?], _ b: [Double?], higherIsBetter: Bool = true) throws -> PairedRounds {
        PairedRounds(
            a: try #require(RoundSummary(a)), b: try #require(RoundSummary(b)), higherIsBetter: higherIsBetter
        )
    }

    @Test func aSummaryHasTheMedianAndRangeOfTheRoundsWithAValue() throws {
        let even = try #require(RoundSummary([50, nil, 10, 30, 20]))
        #expect([even.median, even.minimum, even.maximum] == [25, 10, 50])
        #expect(even.spread == 0.8)
        #expect(RoundSummary([9, 1, 2])?.median == 2)
        #expect(RoundSummary([0, 0, 1])?.spread == nil)
        #expect(RoundSummary([nil]) == nil)
    }

    @Test func ratiosAreTakenWithinEachRound() throws {
        let ratio = try #require(try pair([10, 20, 40], [30, 10, 80]).ratio)
        #expect(ratio.values == [3, 0.5, 2])
        #expect(ratio.median == 2)  // The ratio of the medians is 1.5.
    }

    @Test func aRoundWithoutADivisorHasNoRatio() throws {
        #expect(try pair([0, nil, 4, 2], [1, 1, nil, 1]).ratio?.values == [nil, nil, nil, 0.5])
        #expect(try pair([0], [1]).ratio == nil)
    }

    @Test func aSideThatWinsEachOfFiveRoundsIsBetterDespiteDrift() throws {
        let a: [Double?] = [10, 20, 30, 40, 50]
        #expect(try pair(a, [11, 21, 31, 41, 51]).winner == .b)
        #expect(try pair(a, [11, 21, 31, 41, 51], higherIsBetter: false).winner == .a)
        #expect(try pair(a, [9, 19, 29, 39, 49]).winner == .a)
        #expect(try pair(a, [11, 21, 31, 41, 50]).winner == nil)
    }

    @Test func threeRoundsNeedDisjointRangesAndTwoShowNothing() throws {
        #expect(try pair([10, 20, 30], [11, 21, 31]).winner == nil)
        #expect(try pair([10, 20, 30], [31, 32, 33]).winner == .b)
        #expect(try pair([10, 20], [100, 200]).winner == nil)
    }

    @Test func theSidesTakeTurnsToRunFirst() {
        #expect((0..<3).map { PairedRounds.order(sides: 2, round: $0) } == [[0, 1], [1, 0], [0, 1]])
        #expect(PairedRounds.order(sides: 1, round: 1) == [0])
    }
}
