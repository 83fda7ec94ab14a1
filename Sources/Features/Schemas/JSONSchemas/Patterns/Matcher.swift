import CBacktracking
import CRegex
import SchemaModel

/// A pattern compiled by RE2, PCRE2 or both. Each allows concurrent searches.
final class Matcher: @unchecked Sendable {
    private let linear: UnsafeMutableRawPointer?
    private let backtracking: UnsafeMutableRawPointer?
    private let width: Int
    private let itemCost: Int

    /// Takes ownership of the programs.
    init(
        linear: UnsafeMutableRawPointer?, backtracking: UnsafeMutableRawPointer?,
        of translation: PatternTranslation
    ) {
        (self.linear, self.backtracking) = (linear, backtracking)
        (width, itemCost) = (translation.width, 1 + translation.longestMinimum / 64)
    }

    deinit {
        if let linear { nt_regex_free(linear) }
        if let backtracking { nt_backtracking_free(backtracking) }
    }

    /// Throws only at a limit.
    func isFound(in text: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation) -> Bool {
        // RE2 cannot count its work, so it pays for the worst case, in which every state advances for every byte.
        let linearSteps = 2 + text.count * (width + 1) / 16
        if let backtracking {
            let spare = budget.remaining - linearSteps
            let steps = linear == nil || spare < 0 ? budget.remaining : min(linearSteps, spare)
            switch search(text, with: backtracking, steps: steps, budget: &budget) {
            case NT_BACKTRACKING_FOUND: return true
            case NT_BACKTRACKING_ABSENT: return false
            case NT_BACKTRACKING_NO_MEMORY where linear == nil:
                throw Violation(
                    overLimit:
                        "matching a pattern exceeded its memory limit of \(NT_BACKTRACKING_HEAP_MIB) MiB")
            default: break
            }
        }
        guard let linear, budget.spend(linearSteps) else {
            throw Violation(overLimit: "matching a pattern exceeded the work limit")
        }
        guard let start = text.baseAddress else { return nt_regex_search(linear, "", 0) }
        return nt_regex_search(linear, start.assumingMemoryBound(to: CChar.self), text.count)
    }

    private func search(
        _ text: UnsafeRawBufferPointer, with code: UnsafeMutableRawPointer, steps: Int,
        budget: inout WorkBudget
    ) -> nt_backtracking_result {
        var left = steps - 8 - text.count / 8
        defer { _ = budget.spend(max(steps - max(left, 0), 0)) }
        guard left >= 0 else { return NT_BACKTRACKING_NO_STEPS }
        let scalars = String(decoding: text, as: UTF8.self).unicodeScalars.map(\.value)
        return nt_backtracking_search(code, scalars, scalars.count, itemCost, &left)
    }
}
