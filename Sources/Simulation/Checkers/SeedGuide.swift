/// Chooses among ordinary seeds those that are likely to reach missing pairs of activities.
///
/// Drawing a seed's options takes microseconds and running it takes seconds, so most seeds are only drawn.
package struct SeedGuide {
    private struct Pair {
        let one: Int, other: Int
        let name: String
        /// How often the chosen seeds should have reached it. A pair that stays out of reach must not take every run.
        var expected: Double = 0
    }

    /// Activity weights multiply to a pair's chance in one second, and faults last about this many.
    private static let seconds: Double = 10

    private var pairs: [Pair] = PairCoverage().missingPairs(among: Activity.all).map { one, other in
        Pair(
            one: Activity.all.firstIndex(of: one)!, other: Activity.all.firstIndex(of: other)!,
            name: "\(one)+\(other)")
    }

    package init() {}

    package var missing: [String] { pairs.map(\.name) }

    /// The missing pairs that a run has reached.
    package func newPairs(in coverage: PairCoverage) -> [String] {
        pairs.filter { coverage[Activity.all[$0.one], Activity.all[$0.other]] > 0 }.map(\.name)
    }

    package mutating func markReached(_ names: Set<String>) { pairs.removeAll { names.contains($0.name) } }

    /// Nil if no seed can reach a missing pair.
    package mutating func choose(
        among seeds: some Sequence<UInt64>, _ options: (UInt64) throws -> SimulationOptions
    ) rethrows -> UInt64? {
        var best: (seed: UInt64?, score: Double, weights: [Double]) = (nil, 0, [])
        for seed in seeds {
            var drawn: SimulationOptions = try options(seed)
            drawn.fit()
            let weights: [Double] = Activity.all.map(drawn.weight)
            let gain: Double = pairs.reduce(0) {
                $0 + Self.chance(of: $1, weights) / (1 + $1.expected * $1.expected)
            }
            // The features come first, and a run's cost grows with them and with its brokers.
            let cost: Double =
                Double(drawn.brokers + 2) * weights.prefix(Activity.features.count).reduce(4, +)
            if gain / cost > best.score { best = (seed, gain / cost, weights) }
        }
        guard let seed = best.seed else { return nil }
        for index in pairs.indices { pairs[index].expected += Self.chance(of: pairs[index], best.weights) }
        return seed
    }

    private static func chance(of pair: Pair, _ weights: [Double]) -> Double {
        let count: Double = seconds * weights[pair.one] * weights[pair.other]
        return count / (1 + count)
    }
}
