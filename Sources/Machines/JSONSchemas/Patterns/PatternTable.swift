import CRegex
import Vocabulary

/// A compiled expression. RE2 allows concurrent searches.
final class Matcher: @unchecked Sendable {
    private let regex: UnsafeMutableRawPointer
    private let width: Int

    fileprivate init(owning regex: UnsafeMutableRawPointer, width: Int) {
        (self.regex, self.width) = (regex, width)
    }

    deinit { nt_regex_free(regex) }

    /// For the worst case, in which RE2 advances every state for every byte.
    func steps(toSearch text: String) -> Int { 2 + text.utf8.count * (width + 1) / 16 }

    func isFound(in text: String) -> Bool { nt_regex_search(regex, text, text.utf8.count) }
}

enum Pattern: Sendable {
    case runnable(Matcher)
    /// Possibly valid, but beyond RE2 or too large.
    case unsupported
    case malformed
    /// Earlier patterns have used up the schema's limits.
    case overLimit
}

/// The distinct patterns of a schema and its imports, within limits that they share.
struct PatternTable: Sendable {
    private static let memoryMax: Int = 48 << 20
    static let countMax: Int = 500
    static let sourceBytesMax: Int = 16 << 10

    private var patterns: [ExactText: Pattern] = [:]
    /// An upper limit, since RE2 allocates its caches on demand.
    private var memoryLeft: Int = Self.memoryMax
    /// Limits the time to compile.
    private var instructionsLeft: Int = 500_000

    var reservedBytes: Int { Self.memoryMax - memoryLeft }

    subscript(source: String) -> Pattern? { patterns[source] }

    mutating func add(_ source: String) -> Pattern {
        if let known = patterns[source] { return known }
        guard patterns.count < Self.countMax, instructionsLeft > 0 else { return .overLimit }
        let pattern =
            source.utf8.count > Self.sourceBytesMax ? .unsupported : compile(PatternTranslation(source))
        patterns[source] = pattern
        return pattern
    }

    private mutating func compile(_ translation: PatternTranslation) -> Pattern {
        for memory in [64 << 10, 256 << 10, 2 << 20] {
            instructionsLeft -= translation.parsingCost
            guard memory <= memoryLeft, instructionsLeft > 0 else { return .overLimit }
            var failure = NT_REGEX_UNSUPPORTED
            if let regex = nt_regex_compile_within(
                translation.text, translation.text.utf8.count, memory, &failure)
            {
                memoryLeft -= memory
                instructionsLeft -= Int(nt_regex_instruction_count(regex))
                return .runnable(Matcher(owning: regex, width: translation.width))
            }
            guard failure == NT_REGEX_TOO_LARGE else {
                return failure == NT_REGEX_MALFORMED ? .malformed : .unsupported
            }
            // RE2 gave up after it had filled two thirds of the memory with 8-byte instructions.
            instructionsLeft -= memory / 12
        }
        return .unsupported
    }
}
