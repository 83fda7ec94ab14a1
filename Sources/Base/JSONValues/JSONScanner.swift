/// Splits a text into the tokens of `JSONTokens`, and unescapes its strings in place.
struct JSONScanner {
    enum Failure: Error {
        case syntax, end, trailingText, encoding, surrogate, repeatedName, depth, size, numberSize

        var limit: JSON.SyntaxError.Limit? {
            [Failure.depth: .depth, .size: .size, .numberSize: .number][self]
        }

        func reason(in syntax: JSONTokens.Syntax) -> String {
            switch self {
            case .syntax: "a syntax error"
            case .end: "an unexpected end"
            case .trailingText: "text after the value"
            case .encoding: "invalid UTF-8"
            case .surrogate: "half of a surrogate pair"
            case .repeatedName: "a repeated name in the object that ends"
            case .depth: "values nested more than \(syntax.depthMax) levels deep"
            case .size: "more than \(tokensMax) values and names, or more than 2 GiB"
            case .numberSize: "a number beyond \(numberBytesMax) characters or an exponent of \(scaleMax)"
            }
        }
    }

    /// Zeros after the text. No token contains one, so they end every loop, and a word can be read anywhere.
    static let padding: Int = 8
    private static let tokensMax: Int = 4_000_000
    private static let numberBytesMax: Int = 1000
    private static let scaleMax: Int = 900_000_000

    private let text: UnsafeMutableRawBufferPointer
    private let syntax: JSONTokens.Syntax
    private(set) var position: Int = 0
    /// The children of closed containers.
    private(set) var tokens: [JSONToken] = []
    /// The children of open containers.
    private var pending: [JSONToken] = []

    init(padded text: UnsafeMutableRawBufferPointer, syntax: JSONTokens.Syntax) {
        (self.text, self.syntax) = (text, syntax)
        tokens.reserveCapacity(min(text.count / 6, 4096))
        pending.reserveCapacity(64)
    }

    private var isAtEnd: Bool { position >= text.count - Self.padding }
    private var current: Unicode.Scalar { Unicode.Scalar(text[position]) }
    private var unexpected: Failure { isAtEnd ? .end : .syntax }

    mutating func document() throws(Failure) -> JSONToken {
        guard text.count <= Int32.max else { throw .size }
        _ = skip(word: "\u{FEFF}")
        let root = try value(depth: 0)
        if syntax.ignoresTrailingText, root.isContainer || current.properties.isWhitespace { return root }
        try skipSpace()
        guard isAtEnd else { throw .trailingText }
        return root
    }

    private mutating func value(depth: Int) throws(Failure) -> JSONToken {
        try skipSpace()
        let start = position
        switch current {
        case "\"": return try string()
        case "{": return try container(.object, until: "}", depth: depth + 1)
        case "[": return try container(.array, until: "]", depth: depth + 1)
        case "n" where skip(word: "null"): return token(.null, start..<position)
        case "t" where skip(word: "true"): return token(.true, start..<position)
        case "f" where skip(word: "false"): return token(.false, start..<position)
        default:
            let kind = try number()
            return token(kind, start..<position)
        }
    }

    // MARK: Containers

    private mutating func container(_ kind: JSONToken.Kind, until end: Unicode.Scalar, depth: Int)
        throws(Failure) -> JSONToken
    {
        guard depth <= syntax.depthMax else { throw .depth }
        let first = pending.count
        position += 1
        try skipSpace()
        while !skip(end) {
            guard pending.count == first || skip(",") else { throw unexpected }
            guard tokens.count + pending.count < Self.tokensMax else { throw .size }
            if kind == .object {
                try skipSpace()
                guard current == "\"" else { throw unexpected }
                pending.append(try string())
                try skipSpace()
                guard skip(":") else { throw unexpected }
            }
            pending.append(try value(depth: depth))
            try skipSpace()
        }
        let start = tokens.count
        if kind == .object, mayRepeatName(from: first) {
            mergeMembers(from: first)
            if syntax.isLossless, tokens.count - start < pending.count - first { throw .repeatedName }
        } else {
            tokens += pending[first...]
        }
        pending.removeLast(pending.count - first)
        return token(kind, start..<start + (tokens.count - start) / (kind == .object ? 2 : 1))
    }

    /// Spares a small object the dictionary of `mergeMembers`.
    private func mayRepeatName(from first: Int) -> Bool {
        let count = (pending.count - first) / 2
        guard count <= 64 else { return true }
        var seen = SIMD64<UInt32>.zero
        return withUnsafeMutableBytes(of: &seen) { seen in
            for index in 0..<count {
                let fingerprint = name(at: first + 2 * index).fingerprint
                for earlier in 0..<index
                where seen.load(fromByteOffset: 4 * earlier, as: UInt32.self) == fingerprint { return true }
                seen.storeBytes(of: fingerprint, toByteOffset: 4 * index, as: UInt32.self)
            }
            return false
        }
    }

    private mutating func mergeMembers(from first: Int) {
        var places: [BorrowedText: Int] = Dictionary(minimumCapacity: (pending.count - first) / 2)
        for index in stride(from: first, to: pending.count, by: 2) {
            if let place = places[name(at: index)] {
                tokens[place + 1] = pending[index + 1]
            } else {
                places[name(at: index)] = tokens.count
                tokens += pending[index...index + 1]
            }
        }
    }

    private func name(at index: Int) -> BorrowedText {
        BorrowedText(
            UnsafeRawBufferPointer(
                start: text.baseAddress! + Int(pending[index].offset), count: pending[index].count))
    }

    // MARK: Strings

    private mutating func string() throws(Failure) -> JSONToken {
        position += 1
        let start = position
        try skipPlainText()
        var end = position
        while !skip("\"") {
            guard skip("\\") else { throw unexpected }
            for byte in UTF8.encode(try escapedScalar())! {
                text[end] = byte
                end += 1
            }
            let run = position
            try skipPlainText()
            (text.baseAddress! + end).copyMemory(from: text.baseAddress! + run, byteCount: position - run)
            end += position - run
        }
        return token(.string, start..<end)
    }

    /// Advances to the next quote, backslash or control character, eight bytes at a time.
    @inline(__always)
    private mutating func skipPlainText() throws(Failure) {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var (end, bits) = (position, UInt64(0))
        while true {
            let word = UInt64(littleEndian: text.loadUnaligned(fromByteOffset: end, as: UInt64.self))
            // A subtraction sets the high bit of the first such byte.
            let quotes: UInt64 = (word ^ (ones &* 0x22)) &- ones
            let backslashes: UInt64 = (word ^ (ones &* 0x5C)) &- ones
            let controls: UInt64 = word &- ones &* 0x20
            let stops: UInt64 = (quotes | backslashes | controls) & ~word & (ones << 7)
            bits |= word
            if stops != 0 {
                end += stops.trailingZeroBitCount / 8
                break
            }
            end += 8
        }
        guard
            bits & (ones << 7) == 0
                || UTF8Check.isValid(UnsafeRawBufferPointer(rebasing: text[position..<end]))
        else { throw .encoding }
        position = end
    }

    private mutating func escapedScalar() throws(Failure) -> Unicode.Scalar {
        if skip("u") {
            let unit = try codeUnit()
            let end = position
            if unit & 0xFC00 == 0xD800, skip(word: "\\u") {
                let low = try codeUnit()
                if low & 0xFC00 == 0xDC00 {
                    return Unicode.Scalar(0x10000 + ((unit & 0x3FF) << 10 | low & 0x3FF))!
                }
            }
            position = end
            if let scalar = Unicode.Scalar(unit) { return scalar }
            guard !syntax.isLossless else { throw .surrogate }
            return "\u{FFFD}"
        }
        let scalar: Unicode.Scalar =
            switch current {
            case "\"", "\\", "/": current
            case "b": "\u{8}"
            case "f": "\u{C}"
            case "n": "\n"
            case "r": "\r"
            case "t": "\t"
            default: throw unexpected
            }
        position += 1
        return scalar
    }

    private mutating func codeUnit() throws(Failure) -> UInt32 {
        var unit: UInt32 = 0
        for _ in 0..<4 {
            switch current {
            case "0"..."9": unit = unit << 4 | current.value & 15
            case "a"..."f", "A"..."F": unit = unit << 4 | (current.value + 9) & 15
            default: throw unexpected
            }
            position += 1
        }
        return unit
    }

    // MARK: Numbers and spaces

    private mutating func number() throws(Failure) -> JSONToken.Kind {
        let start = position
        let isNegative = skip("-")
        guard skip("0") || skipDigits() > 0 else {
            let isSigned = isNegative || skip("+")
            guard skip(word: "Infinity") || skip(word: isSigned ? "INF" : "NaN") else { throw unexpected }
            return .nonFinite
        }
        let integerEnd = position
        var scale = 0
        if skip(".") {
            scale = skipDigits()
            guard scale > 0 else { throw unexpected }
        }
        if skip("e") || skip("E") {
            let sign = !skip("+") && skip("-") ? -1 : 1
            let count = skipDigits()
            guard count > 0 else { throw unexpected }
            scale -=
                sign * text[position - count..<position].reduce(0) { min($0 * 10 + Int($1 & 15), 1 << 40) }
        }
        guard position - start <= Self.numberBytesMax, abs(scale) < Self.scaleMax else { throw .numberSize }
        return position == integerEnd ? .integer : .decimal
    }

    private mutating func skipDigits() -> Int {
        let start = position
        while text[position] &- 0x30 < 10 { position += 1 }
        return position - start
    }

    @inline(__always)
    private mutating func skipSpace() throws(Failure) {
        while true {
            switch current {
            case " ", "\n", "\r", "\t": position += 1
            case "/" where syntax.allowsComments: try skipComment()
            default: return
            }
        }
    }

    private mutating func skipComment() throws(Failure) {
        if skip(word: "//") {
            while !isAtEnd, current != "\n", current != "\r" { position += 1 }
            return
        }
        guard skip(word: "/*") else { throw .syntax }
        while !skip(word: "*/") {
            guard !isAtEnd else { throw .end }
            position += 1
        }
    }

    private mutating func skip(_ symbol: Unicode.Scalar) -> Bool {
        guard current == symbol else { return false }
        position += 1
        return true
    }

    private mutating func skip(word: StaticString) -> Bool {
        guard word.withUTF8Buffer({ text[position...].starts(with: $0) }) else { return false }
        position += word.withUTF8Buffer(\.count)
        return true
    }

    private func token(_ kind: JSONToken.Kind, _ range: Range<Int>) -> JSONToken {
        JSONToken(offset: UInt32(range.lowerBound), length: UInt32(range.count), kind: kind)
    }
}
