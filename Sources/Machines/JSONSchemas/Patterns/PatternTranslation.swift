/// Rewrites an ECMA-262 pattern in RE2's syntax and estimates its cost. RE2 reports the syntax errors.
struct PatternTranslation {
    private(set) var text: String = ""
    /// RE2 expands repetitions and Unicode classes before it applies its memory limit.
    private(set) var parsingCost: Int = 0

    private var rest: ArraySlice<Unicode.Scalar>
    /// Atoms so far, with counted repetitions expanded.
    private var positions: Int = 0
    private var lastAtomStart: Int = 0
    private var groupStarts: [Int] = []
    /// Places where a match can continue in more than one way.
    private var choices: Int = 0
    private var repeatsAfterChoice: Bool = false
    private let length: Int

    private static let spaces: String =
        #"\t-\r \xA0\x{1680}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}\x{2000}-\x{200A}"#
    private static let nonSpaces: String =
        #"\x00-\x08\x0E-\x1F!-\x9F\xA1-\x{167F}\x{1681}-\x{1FFF}\x{200B}-\x{2027}\x{202A}-\x{202E}"#
        + #"\x{2030}-\x{205E}\x{2060}-\x{2FFF}\x{3001}-\x{FEFE}\x{FF00}-\x{10FFFF}"#
    private static let categories: [String: String] = [
        "Letter": "L", "Lowercase_Letter": "Ll", "Uppercase_Letter": "Lu", "Mark": "M", "Number": "N",
        "Decimal_Number": "Nd", "digit": "Nd", "Punctuation": "P", "Symbol": "S", "Separator": "Z",
    ]

    init(_ source: String) {
        rest = ArraySlice(source.unicodeScalars)
        length = rest.count
        choices = rest.first == "^" ? 0 : 1
        while let scalar = rest.popFirst() { translate(scalar) }
        // RE2 takes quadratic time for a chain of optional atoms.
        parsingCost += 2 * text.utf8.count + choices * choices / 250
    }

    /// About how many states a search can be in at once. `^.{1,255}$` is large, but has few such states.
    var width: Int { repeatsAfterChoice ? positions : min(positions, length) }

    private mutating func translate(_ scalar: Unicode.Scalar) {
        switch scalar {
        case "(":
            groupStarts.append(positions)
            text += "("
            let name = rest.dropFirst(2).prefix { $0 == "_" || $0.properties.isXIDContinue }
            if !skip("?:"), !skip("?<\(Self.string(name))>"), skip("?") { text += "?" }
        case ")":
            lastAtomStart = groupStarts.popLast() ?? 0
            text += ")"
            // The group may be repeated, and then its own repetitions follow a choice.
            if positions > length { repeatsAfterChoice = true }
        case "*", "+", "?", "|":
            choices += 1
            text.unicodeScalars.append(scalar)
        case "{": translateRepetition()
        default:
            lastAtomStart = positions
            positions += 1
            switch scalar {
            case "[": translateClass()
            case "\\": text += takeEscape(inClass: false)
            case ".": text += #"[^\n\r\x{2028}\x{2029}]"#
            default: text.unicodeScalars.append(scalar)
            }
        }
    }

    private mutating func translateRepetition() {
        let bounds = Self.string(rest.prefix { $0 == "," || ("0"..."9").contains($0) })
        text += "{"
        guard let count = bounds.split(separator: ",").last.flatMap({ Int($0) }), skip(bounds + "}") else {
            return positions += 1
        }
        text += bounds + "}"
        let copies = max(1, min(count, 1000))
        parsingCost += copies
        positions += min((positions - lastAtomStart) * (copies - 1), 1 << 20)
        if choices > 0 { repeatsAfterChoice = true }
        if bounds.contains(",") { choices += 1 }
    }

    private mutating func translateClass() {
        if skip("]") { return text += #"[^\x00-\x{10FFFF}]"# }
        if skip("^]") { return text += "(?s:.)" }
        text += "["
        while let scalar = rest.popFirst() {
            switch scalar {
            case "]": return text += "]"
            case "[": text += #"\["#
            case "\\": text += takeEscape(inClass: true)
            case "-"
            where rest.starts(with: ["\\"]) && "dDsSwW".unicodeScalars.contains(rest.dropFirst().first ?? " "):
                text += #"\-"#
            default: text.unicodeScalars.append(scalar)
            }
        }
    }

    private mutating func takeEscape(inClass: Bool) -> String {
        guard let scalar = rest.popFirst() else { return "\\" }
        switch scalar {
        case "s", "S":
            let ranges = scalar == "s" ? Self.spaces : Self.nonSpaces
            return !inClass ? "[\(ranges)]" : skip("-") ? ranges + #"\-"# : ranges
        case "b" where inClass: return #"\x08"#
        case "c":
            guard let letter = rest.first, letter.isASCII, letter.properties.isAlphabetic else { break }
            return Self.escaped(rest.removeFirst().value % 32)
        case "u":
            if let digits = takeBraces() { return "\\x{\(digits)}" }
            guard let unit = takeCodeUnit(after: "", in: 0...0xFFFF) else { break }
            guard unit & 0xFC00 == 0xD800, let low = takeCodeUnit(after: "\\u", in: 0xDC00...0xDFFF) else {
                return Self.escaped(unit)
            }
            return Self.escaped(0x10000 + ((unit & 0x3FF) << 10 | low & 0x3FF))
        case "p", "P":
            parsingCost += 500
            guard let name = takeBraces() else { break }
            let value = String(name.split(separator: "=").last ?? "")
            return "\\\(scalar){\(Self.categories[value] ?? value)}"
        // RE2 refuses `\1`, but would read the backreference `\12` as octal.
        case "1"..."9" where !inClass: return #"\k"#
        case "Q":
            // Java's quoting.
            var quoted = ""
            while !skip("\\E"), let next = rest.popFirst() {
                quoted += Self.escaped(next.value)
                positions += 1
            }
            return quoted
        case "\u{80}"...: return Self.escaped(scalar.value)
        default: break
        }
        return "\\\(scalar)"
    }

    private mutating func takeBraces() -> String? {
        let inside = Self.string(rest.dropFirst().prefix(50).prefix { $0 != "}" })
        return skip("{\(inside)}") ? inside : nil
    }

    private mutating func takeCodeUnit(after prefix: String, in range: ClosedRange<UInt32>) -> UInt32? {
        let digits = Self.string(rest.dropFirst(prefix.utf8.count).prefix(4))
        guard digits.utf8.count == 4, let unit = UInt32(digits, radix: 16), range.contains(unit) else {
            return nil
        }
        return skip(prefix + digits) ? unit : nil
    }

    private mutating func skip(_ prefix: String) -> Bool {
        guard rest.starts(with: prefix.unicodeScalars) else { return false }
        rest.removeFirst(prefix.unicodeScalars.count)
        return true
    }

    private static func escaped(_ value: UInt32) -> String { "\\x{\(String(value, radix: 16))}" }

    private static func string(_ scalars: ArraySlice<Unicode.Scalar>) -> String {
        String(String.UnicodeScalarView(scalars))
    }
}
