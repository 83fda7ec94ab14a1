import Metadata
import Vocabulary

/// Takes every sequence of steps up to a depth, breadth first, and checks each election. See `ElectionHistory`.
package struct ElectionExplorer {
    private struct Path {
        var history: ElectionHistory
        /// Indexes of `Step.all`, one byte each.
        var steps: UInt128 = 0
    }

    package static let depthMax: Int = 16
    private static let walkLength: Int = 40

    package private(set) var stateCount: Int = 0
    /// By the code of their reason.
    package private(set) var elections: [String: Int] = [:]
    /// By rule, the shortest history that breaks it.
    package private(set) var violations: [String: String] = [:]

    /// - Parameter walks: this many random histories follow for each setting, since some states need many more steps.
    package init(depth: Int, walks: Int) {
        for (inSyncMin, cachesWrites) in [(1, false), (1, true), (2, false), (2, true)] {
            let start = ElectionHistory(inSyncMin: inSyncMin, cachesWrites: cachesWrites)
            let setting: String = "min.insync.replicas=\(inSyncMin) write.caching=\(cachesWrites)"
            explore(from: start, depth: depth, setting)
            for seed in 0..<walks { walk(from: start, seed: UInt64(seed), setting) }
        }
    }

    private mutating func explore(from start: ElectionHistory, depth: Int, _ setting: String) {
        var (seen, frontier): (Set<UInt64>, [Path]) = ([start.fingerprint], [Path(history: start)])
        for level in 0..<depth {
            for path in exchange(&frontier, with: []) {
                for (index, step) in ElectionHistory.Step.all.enumerated() {
                    var next = Path(history: path.history, steps: path.steps | UInt128(index) << (8 * level))
                    guard next.history.take(step) else { continue }
                    let isValid: Bool = check(next.history, setting) {
                        (0...level).map { ElectionHistory.Step.all[Int(next.steps >> (8 * $0) & 0xFF)] }
                    }
                    if isValid, seen.insert(next.history.fingerprint).inserted, level + 1 < depth {
                        frontier.append(next)
                    }
                }
            }
        }
        stateCount += seen.count
    }

    private mutating func walk(from start: ElectionHistory, seed: UInt64, _ setting: String) {
        var (history, chance, steps) = (start, SeededGenerator(seed: seed), [ElectionHistory.Step]())
        // Each walk leaves out some steps, or lost volumes would end every history early.
        let enabled: [ElectionHistory.Step] =
            [.commit, .startAll]
            + ElectionHistory.Step.all.filter { step in
                switch step {
                case .wipe, .electUnclean, .rollBack: chance.next() % 4 == 0
                default: chance.next() % 4 != 0
                }
            }
        while steps.count < Self.walkLength {
            var next: ElectionHistory = history
            let step: ElectionHistory.Step = enabled.randomElement(using: &chance)!
            guard next.take(step) else { continue }
            (history, steps) = (next, steps + [step])
            guard check(history, setting, steps: { steps }) else { return }
        }
    }

    private mutating func check(
        _ history: ElectionHistory, _ setting: String, steps: () -> [ElectionHistory.Step]
    ) -> Bool {
        if history.election != .none { elections[history.election.text.code, default: 0] += 1 }
        guard let rule = history.violation else { return true }
        let text: String = "\(setting): " + steps().map { "\($0)" }.joined(separator: ", ")
        if text.utf8.count < violations[rule]?.utf8.count ?? .max { violations[rule] = text }
        return false
    }
}
