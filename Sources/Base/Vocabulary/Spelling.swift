/// Finds what a mistyped name may have meant.
package enum Spelling {
    /// The nearest candidate that at most `limit` edits lead to. Of equally near ones, the first.
    package static func nearest(to word: String, in candidates: [String], limit: Int) -> String? {
        candidates.filter { abs($0.utf8.count - word.utf8.count) <= limit }
            .map { (name: $0, distance: distance(Array(word.utf8), Array($0.utf8))) }
            .filter { $0.distance <= limit }
            .min { $0.distance < $1.distance }?.name
    }

    /// Counts insertions, removals, replacements and swaps of neighbours.
    private static func distance(_ a: [UInt8], _ b: [UInt8]) -> Int {
        var (older, previous): ([Int], [Int]) = ([], Array(0...b.count))
        for i in a.indices {
            var row: [Int] = [i + 1]
            for j in b.indices {
                let isSwap: Bool = i > 0 && j > 0 && a[i] == b[j - 1] && a[i - 1] == b[j]
                let cost: Int = min(previous[j] + (a[i] == b[j] ? 0 : 1), previous[j + 1] + 1, row[j] + 1)
                row.append(isSwap ? min(cost, older[j - 1] + 1) : cost)
            }
            (older, previous) = (previous, row)
        }
        return previous[b.count]
    }
}
