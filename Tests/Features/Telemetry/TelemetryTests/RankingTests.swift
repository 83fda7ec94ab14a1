import Testing
import Vocabulary

@testable import Telemetry

struct RankingTests {
    @Test func `the highest entry is the one that a scan finds`() {
        var (ranking, model, random) = (Ranking<Int>(), [Int: Int](), SeededGenerator(seed: 1))
        for _ in 0..<2000 {
            let key = Int.random(in: 0..<12, using: &random)
            let score = Bool.random(using: &random) ? Int.random(in: -4...4, using: &random) : nil
            (ranking[key], model[key]) = (score, score)
            let expected = model.max { ($0.value, $0.key) < ($1.value, $1.key) }
            #expect(ranking.highest?.key == expected?.key && ranking.highest?.score == expected?.value)
        }
    }
}
