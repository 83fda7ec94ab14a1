/// One figure of two sides, A and B, that were measured in the same rounds.
///
/// Ratios are taken within each round, which cancels changes in the machine's speed that outlast a round.
package struct PairedRounds {
    package enum Winner { case a, b }

    /// B divided by A. A round in which A is zero has no ratio.
    package let ratio: RoundSummary?
    /// Nil unless the rounds show a difference.
    package let winner: Winner?

    package init(a: RoundSummary, b: RoundSummary, higherIsBetter: Bool) {
        let pairs: [(a: Double, b: Double)?] = zip(a.values, b.values).map { a, b in
            if let a, let b { (a, b) } else { nil }
        }
        ratio = RoundSummary(pairs.map { pair in pair.flatMap { $0.a == 0 ? nil : $0.b / $0.a } })

        // With equal sides, one wins all of 5 rounds 6% of the time, and the ranges of 3 rounds are disjoint 10%
        // of the time. Fewer rounds show nothing.
        let complete = pairs.compactMap { $0 }
        let isAHigher = complete.count >= 5 ? complete.allSatisfy { $0.a > $0.b } : a.minimum > b.maximum
        let isBHigher = complete.count >= 5 ? complete.allSatisfy { $0.b > $0.a } : b.minimum > a.maximum
        if complete.count < 3 || isAHigher == isBHigher {
            winner = nil
        } else {
            winner = isAHigher == higherIsBetter ? .a : .b
        }
    }

    /// The sides' indexes in the order in which they run. Each round starts with the next side.
    package static func order(sides: Int, round: Int) -> [Int] { (0..<sides).map { ($0 + round) % sides } }
}
