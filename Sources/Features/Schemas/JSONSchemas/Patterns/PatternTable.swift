import CBacktracking
import CRegex
import Vocabulary

/// An index into a `PatternTable`.
typealias PatternID = Int

enum Pattern: Sendable {
    case runnable(Matcher)
    /// Possibly valid, but beyond both libraries or over a limit.
    case unsupported(reason: String)
    case malformed
}

/// The distinct patterns of a schema and its imports. Those in use are compiled, within limits that they share.
struct PatternTable: Sendable {
    private static let sourceBytesMax: Int = 64 << 10
    private static let linearBytesMax: Int = 48 << 20
    private static let backtrackingBytesMax: Int = 16 << 20
    /// Above this, the price of RE2's worst case could exhaust an ordinary record's budget, so PCRE2 tries first.
    private static let narrowWidthMax: Int = 256

    private var ids: [ExactText: PatternID] = [:]
    private var patterns: [Pattern?] = []
    /// An upper limit, since RE2 allocates its caches on demand.
    private var linearBytes: Int = 0
    private var backtrackingBytes: Int = 0
    /// Limits RE2's time to compile.
    private var instructionsLeft: Int = 500_000

    var reservedBytes: Int {
        ids.keys.reduce(linearBytes + backtrackingBytes) { $0 + 128 + $1.text.utf8.count }
    }

    subscript(id: PatternID) -> Matcher? {
        if case .runnable(let matcher) = patterns[id] { matcher } else { nil }
    }

    subscript(source: String) -> Matcher? { ids[source].flatMap { self[$0] } }

    mutating func id(of source: String) -> PatternID {
        if let known = ids[source] { return known }
        ids[source] = patterns.count
        patterns.append(nil)
        return patterns.count - 1
    }

    @discardableResult
    mutating func compile(_ source: String) -> Pattern {
        let id = id(of: source)
        if let known = patterns[id] { return known }
        let pattern: Pattern =
            source.utf8.count > Self.sourceBytesMax
            ? .unsupported(reason: "it is longer than \(Self.sourceBytesMax) bytes")
            : compile(PatternTranslation(source))
        patterns[id] = pattern
        return pattern
    }

    private mutating func compile(_ translation: PatternTranslation) -> Pattern {
        if let feature = translation.unsupportedFeature { return .unsupported(reason: "it uses \(feature)") }
        var (failure, reason) = (NT_REGEX_UNSUPPORTED, "the schema's patterns are too large in total")
        var linear = compileLinear(translation, within: [64 << 10], &failure)
        if failure == NT_REGEX_MALFORMED { return .malformed }
        if failure == NT_REGEX_TOO_LARGE {
            // RE2 copies a Unicode class for each repetition. `\p{L}{1,64}` takes it tens of milliseconds.
            if translation.backtracksLittle, let code = compileBacktracking(translation, &reason) {
                return .runnable(Matcher(linear: nil, backtracking: code, of: translation))
            }
            linear = compileLinear(translation, within: [256 << 10, 2 << 20], &failure)
        }
        let backtracking =
            linear == nil || translation.width > Self.narrowWidthMax
            ? compileBacktracking(translation, &reason) : nil
        if linear == nil, backtracking == nil { return .unsupported(reason: reason) }
        return .runnable(Matcher(linear: linear, backtracking: backtracking, of: translation))
    }

    private mutating func compileLinear(
        _ translation: PatternTranslation, within sizes: [Int], _ failure: inout nt_regex_failure
    )
        -> UnsafeMutableRawPointer?
    {
        for memory in sizes {
            guard linearBytes + memory <= Self.linearBytesMax, translation.parsingCost < instructionsLeft
            else { break }
            instructionsLeft -= translation.parsingCost
            if let regex = nt_regex_compile_within(
                translation.text, translation.text.utf8.count, memory, &failure)
            {
                linearBytes += memory
                instructionsLeft -= Int(nt_regex_instruction_count(regex))
                return regex
            }
            guard failure == NT_REGEX_TOO_LARGE else { break }
            // RE2 gave up after it had filled two thirds of the memory with 8-byte instructions.
            instructionsLeft -= memory / 12
        }
        return nil
    }

    private mutating func compileBacktracking(_ translation: PatternTranslation, _ reason: inout String)
        -> UnsafeMutableRawPointer?
    {
        guard backtrackingBytes < Self.backtrackingBytesMax else { return nil }
        let scalars = translation.text.unicodeScalars.map(\.value)
        var error = [CChar](repeating: 0, count: 128)
        guard
            let code = nt_backtracking_compile(
                scalars, scalars.count, translation.hasBackreference, &error, error.count)
        else {
            reason = String(decoding: error.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
            return nil
        }
        backtrackingBytes += nt_backtracking_bytes(code)
        return code
    }
}
