/// Rewrites an ECMA-262 or Java pattern for RE2 and PCRE2, and estimates its cost. They report the syntax errors.
struct PatternTranslation {
    private(set) var text: String = ""
    /// RE2 expands repetitions and Unicode classes before it applies its memory limit.
    private(set) var parsingCost: Int = 0
    private(set) var hasBackreference: Bool = false
    /// Of the counted repetitions. PCRE2 can scan that far in one step.
    private(set) var longestMinimum: Int = 0
    /// Something that the libraries would accept with another meaning.
    private(set) var unsupportedFeature: String?

    private var rest: ArraySlice<Unicode.Scalar>
    /// Atoms so far, with counted repetitions expanded.
    private var positions: Int = 0
    private var lastAtomStart: Int = 0
    private var openGroups: [(start: Int, dotMatchesAll: Bool)] = []
    private var groupCount: Int = 0
    private var groupNumbers: [String: Int] = [:]
    private var dotMatchesAll: Bool = false
    /// Places where a match can continue in more than one way.
    private var choices: Int = 0
    private var repeatsAfterChoice: Bool = false
    private var repeatsGroup: Bool = false
    /// Repetitions without a maximum. A search that can start anywhere counts as one.
    private var openRepetitions: Int = 0
    private var hasStrayBracket: Bool = false
    private var hasUnclosedClass: Bool = false
    /// In Java, classes nest, and a `]` at the start of one is a member.
    private let readsJavaClasses: Bool
    private let length: Int

    private static let spaces: String =
        #"\t-\r \xA0\x{1680}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}\x{2000}-\x{200A}"#
    private static let nonSpaces: String =
        #"\x00-\x08\x0E-\x1F!-\x9F\xA1-\x{167F}\x{1681}-\x{1FFF}\x{200B}-\x{2027}\x{202A}-\x{202E}"#
        + #"\x{2030}-\x{205E}\x{2060}-\x{2FFF}\x{3001}-\x{FEFE}\x{FF00}-\x{10FFFF}"#
    private static let categories: [String: String] = [
        "Letter": "L", "Lowercase_Letter": "Ll", "Uppercase_Letter": "Lu", "Mark": "M", "Number": "N",
        "Decimal_Number": "Nd", "digit": "Nd", "Punctuation": "P", "Symbol": "S", "Separator": "Z",
        "javaLowerCase": "Ll", "javaUpperCase": "Lu", "javaLetter": "L", "javaDigit": "Nd", "Digit": "Nd",
    ]
    /// In Java, these cover only ASCII.
    private static let posixClasses: Set<String> = [
        "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
        "XDigit", "Space",
    ]

    init(_ source: String) {
        self.init(source, readsJavaClasses: false)
        // ECMA-262's Unicode mode forbids a `]` outside a class, so `[^]]` and `[a[0-9]]` must be Java's.
        guard hasStrayBracket else { return }
        let java = Self(source, readsJavaClasses: true)
        if !java.hasUnclosedClass { self = java }
    }

    private init(_ source: String, readsJavaClasses: Bool) {
        self.readsJavaClasses = readsJavaClasses
        rest = ArraySlice(source.unicodeScalars)
        length = rest.count
        choices = rest.first == "^" ? 0 : 1
        openRepetitions = choices
        while let scalar = rest.popFirst() { translate(scalar) }
        // RE2 takes quadratic time for a chain of optional atoms.
        parsingCost += 2 * text.utf8.count + choices * choices / 250
    }

    /// About how many states a search can be in at once. `^.{1,255}$` is large, but has few such states.
    var width: Int { repeatsAfterChoice ? positions : min(positions, length) }

    /// Whether a backtracking search takes time in proportion to the text.
    var backtracksLittle: Bool { !repeatsGroup && openRepetitions <= 1 && choices <= 6 }

    private mutating func translate(_ scalar: Unicode.Scalar) {
        switch scalar {
        case "(": translateGroup()
        case ")":
            (lastAtomStart, dotMatchesAll) = openGroups.popLast() ?? (0, false)
            text += ")"
            if let next = rest.first, "*+{".unicodeScalars.contains(next) { repeatsGroup = true }
            // The group may be repeated, and then its own repetitions follow a choice.
            if positions > length { repeatsAfterChoice = true }
        case "*", "+", "?", "|":
            choices += 1
            if scalar == "*" || scalar == "+" || (scalar == "|" && openGroups.isEmpty) {
                openRepetitions += 1
            }
            text.unicodeScalars.append(scalar)
        case "{": translateRepetition()
        default:
            lastAtomStart = positions
            positions += 1
            if scalar == "]" { hasStrayBracket = true }
            switch scalar {
            case "[": text += takeClass()
            case "\\": text += takeEscape(inClass: false)
            case ".": text += dotMatchesAll ? "." : #"[^\n\r\x{2028}\x{2029}]"#
            default: text.unicodeScalars.append(scalar)
            }
        }
    }

    private mutating func translateGroup() {
        openGroups.append((positions, dotMatchesAll))
        text += "("
        let name = Self.string(rest.dropFirst(2).prefix { $0 == "$" || $0.properties.isXIDContinue })
        if skip("?<\(name)>") {
            groupCount += 1
            // ECMA-262 allows a name in several alternatives. Number 0 makes a reference to it fail to compile.
            groupNumbers[name] = groupNumbers[name] == nil ? groupCount : 0
            return
        }
        guard skip("?") else { return groupCount += 1 }
        if rest.first == "R" || rest.first == "0" { unsupportedFeature = "recursion" }
        let flags = Self.string(rest.prefix { "imsuxU-".unicodeScalars.contains($0) })
        rest.removeFirst(flags.utf8.count)
        if flags.contains("U") { unsupportedFeature = "Java's flag U" }
        if flags.contains("s") { dotMatchesAll = flags.prefix { $0 != "-" }.contains("s") }
        // Both libraries always fold case by Unicode, which Java's flag u asks for.
        text += "?" + flags.filter { $0 != "u" }
        // Flags without a colon last until the end of the enclosing group.
        if rest.first == ")" { openGroups[openGroups.count - 1].dotMatchesAll = dotMatchesAll }
    }

    private mutating func translateRepetition() {
        let bounds = Self.string(rest.prefix { $0 == "," || ("0"..."9").contains($0) })
        text += "{"
        let parts = bounds.split(separator: ",", omittingEmptySubsequences: false)
        guard parts.count <= 2, !parts[0].isEmpty, skip(bounds + "}") else { return positions += 1 }
        // RE2 reads a bound with a leading zero or ten digits as literal text. Both libraries refuse the cap.
        let limits = parts.filter { !$0.isEmpty }.map { min(Int($0) ?? .max, 1 << 16) }
        let isOpen = limits.count < parts.count
        text += limits.map(String.init).joined(separator: ",") + (isOpen ? ",}" : "}")
        if isOpen { openRepetitions += 1 }
        longestMinimum = max(longestMinimum, limits[0])
        let copies = max(1, min(limits[limits.count - 1], 1000))
        parsingCost += copies
        positions += min((positions - lastAtomStart) * (copies - 1), 1 << 20)
        if choices > 0 { repeatsAfterChoice = true }
        if bounds.contains(",") { choices += 1 }
    }

    private mutating func takeClass(isOperand: Bool = false) -> String {
        if !readsJavaClasses, skip("]") { return #"[^\x00-\x{10FFFF}]"# }
        if !readsJavaClasses, skip("^]") { return "(?s:.)" }
        var (members, depth) = (skip("^") ? "^" : "", 0)
        if skip("]") { members += #"\]"# }
        while true {
            let isSet = startsWithSet
            guard let scalar = rest.popFirst() else {
                hasUnclosedClass = true
                return "[" + members
            }
            switch scalar {
            case "[" where readsJavaClasses:
                depth += 1
                members += takeNestedClassStart()
            case "]" where depth > 0:
                depth -= 1
                if skip("-") { members += #"\-"# }
            case "-" where readsJavaClasses && (rest.first == "[" || rest.first == "]"): members += #"\-"#
            case "]": return "[\(members)]"
            // These could start a POSIX class.
            case "[", ":", ".", "=": members += "\\\(scalar)"
            case "\\":
                members += takeEscape(inClass: true)
                if isSet, skip("-") { members += #"\-"# }
            case "-" where startsWithSet: members += #"\-"#
            case "&" where skip("&["):
                // Java's intersection, as in `[a-z&&[^x]]`.
                let other = isOperand ? "" : takeClass(isOperand: true)
                if isOperand || depth > 0 || members.isEmpty || members.hasPrefix("^") || !skip("]") {
                    unsupportedFeature = "a complex intersection of classes"
                }
                return "(?:(?=[\(members)])\(other))"
            default: members.unicodeScalars.append(scalar)
            }
        }
    }

    /// The members of a nested class join those of the enclosing one.
    private mutating func takeNestedClassStart() -> String {
        for name in Self.posixClasses.map({ $0.lowercased() })
        where rest.starts(with: ":\(name):]".unicodeScalars) {
            rest.removeFirst(name.utf8.count + 2)
            return "[:\(name):]"
        }
        if skip("^") { unsupportedFeature = "a negated class inside a class" }
        return skip("]") ? #"\]"# : skip("-") ? #"\-"# : ""
    }

    /// Such as `\d`. A hyphen next to it is not a range.
    private var startsWithSet: Bool {
        rest.first == "\\" && "dDsSwWpPh".unicodeScalars.contains(rest.dropFirst().first ?? " ")
    }

    private mutating func takeEscape(inClass: Bool) -> String {
        guard let scalar = rest.popFirst() else { return "\\" }
        switch scalar {
        case "s", "S":
            let ranges = scalar == "s" ? Self.spaces : Self.nonSpaces
            return inClass ? ranges : "[\(ranges)]"
        case "v": return #"\x0B"#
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
            if Self.posixClasses.contains(name) {
                let members = "[:\(scalar == "P" ? "^" : "")\(name.lowercased()):]"
                return inClass ? members : "[\(members)]"
            }
            let value = String(name.dropFirst(name.hasPrefix("Is") ? 2 : 0).split(separator: "=").last ?? "")
            if name.hasPrefix("scx=") || name.hasPrefix("Script_Extensions=") {
                return "\\\(scalar){scx:\(value)}"
            }
            return "\\\(scalar){\(Self.categories[value] ?? value)}"
        case "1"..."9" where !inClass:
            // Both libraries could read `\12` as octal.
            let digits = Self.string(rest.prefix { ("0"..."9").contains($0) })
            rest.removeFirst(digits.utf8.count)
            hasBackreference = true
            return "\\g{\(scalar)\(digits)}"
        case "k" where !inClass:
            let name = Self.string(rest.dropFirst().prefix(100).prefix { $0 != ">" })
            guard let number = groupNumbers[name], skip("<\(name)>") else { break }
            hasBackreference = true
            return "\\g{\(number)}"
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
