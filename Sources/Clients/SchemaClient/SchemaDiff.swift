package import JSONValues
import Schemas
import Vocabulary

/// The differences between the lines of two pretty-printed schemas, as the hunks of a unified diff.
package struct SchemaDiff {
    package struct Hunk {
        package let header: String
        /// Each starts with a space, `-` or `+`.
        package let lines: [String]
    }

    private enum Edit { case keep, remove, add }

    private static let contextLines: Int = 3
    /// Past either limit, everything between the first and the last difference counts as replaced.
    private static let editsMax: Int = 1500
    private static let comparisonsMax: Int = 5_000_000

    package private(set) var hunks: [Hunk] = []

    package init(from old: SchemaSource, to new: SchemaSource) {
        let heading = { (source: SchemaSource) in
            old.format == new.format ? [] : ["// \(source.format.rawValue)"]
        }
        let (old, new) = (heading(old) + old.comparedLines, heading(new) + new.comparedLines)
        var numbers: [ExactText: Int] = [:]
        for (index, line) in (old + new).enumerated() { numbers[line] = index }
        let edits = Self.edits(old.compactMap { numbers[$0] }, new.compactMap { numbers[$0] })

        var (x, y, end) = (0, 0, 0)
        for range in Self.hunkRanges(edits) {
            let (oldStart, newStart) = (x + range.lowerBound - end, y + range.lowerBound - end)
            (x, y, end) = (oldStart, newStart, range.upperBound)
            var lines: [String] = []
            for edit in edits[range] {
                lines.append(edit == .add ? "+\(new[y])" : "\(edit == .keep ? " " : "-")\(old[x])")
                if edit != .add { x += 1 }
                if edit != .remove { y += 1 }
            }
            hunks.append(
                Hunk(
                    header: "@@ -\(oldStart + 1),\(x - oldStart) +\(newStart + 1),\(y - newStart) @@",
                    lines: lines))
        }
    }

    package var json: JSON {
        .array(hunks.map { ["header": .string($0.header), "lines": .strings($0.lines)] })
    }

    private static func hunkRanges(_ edits: [Edit]) -> [Range<Int>] {
        var ranges: [Range<Int>] = []
        for index in edits.indices where edits[index] != .keep {
            var start = max(0, index - contextLines)
            if let last = ranges.last, last.upperBound >= start { start = ranges.removeLast().lowerBound }
            ranges.append(start..<min(edits.count, index + contextLines + 1))
        }
        return ranges
    }

    private static func edits(_ old: [Int], _ new: [Int]) -> [Edit] {
        if let shortest = shortestEdits(old, new) { return shortest }
        let head = zip(old, new).prefix(while: ==).count
        let tail = zip(old[head...].reversed(), new[head...].reversed()).prefix(while: ==).count
        let runs: [(Edit, Int)] = [
            (.keep, head), (.remove, old.count - head - tail), (.add, new.count - head - tail), (.keep, tail),
        ]
        return runs.flatMap { repeatElement($0, count: $1) }
    }

    /// Myers, "An O(ND) Difference Algorithm and Its Variations". The standard library's has no limit on its work.
    private static func shortestEdits(_ old: [Int], _ new: [Int]) -> [Edit]? {
        // `reach[count][removals]` is how many old lines a path with `count` edits can cover.
        var (reach, comparisons) = ([[Int]](), 0)
        func lastEdit(_ count: Int, _ removals: Int) -> (edit: Edit, x: Int) {
            let byAdding = removals < count ? reach[count - 1][removals] : -1
            let byRemoving = removals > 0 ? reach[count - 1][removals - 1] + 1 : -1
            return byAdding >= byRemoving ? (.add, byAdding) : (.remove, byRemoving)
        }
        func path(_ count: Int, _ removals: Int) -> [Edit] {
            var (edits, removals) = ([Edit](), removals)
            for count in stride(from: count, to: 0, by: -1) {
                let (edit, x) = lastEdit(count, removals)
                edits += repeatElement(.keep, count: reach[count][removals] - x)
                edits.append(edit)
                if edit == .remove { removals -= 1 }
            }
            return Array(repeating: .keep, count: reach[0][0]) + edits.reversed()
        }
        for count in 0...editsMax {
            reach.append([])
            for removals in 0...count {
                var x = count == 0 ? 0 : lastEdit(count, removals).x
                var y = x + count - 2 * removals
                while x < old.count, y < new.count, old[x] == new[y] {
                    (x, y, comparisons) = (x + 1, y + 1, comparisons + 1)
                }
                reach[count].append(x)
                if x == old.count, y == new.count { return path(count, removals) }
                if comparisons > comparisonsMax { return nil }
            }
        }
        return nil
    }
}
