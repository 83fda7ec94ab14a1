import SchemaModel

struct Token {
    enum Kind { case word, string, symbol, end }

    let kind: Kind
    /// A string has its quotes and escapes.
    let text: String
    let location: Location
    /// Neither a space nor a comment precedes it.
    let isAdjacent: Bool

    var isNamePart: Bool { kind == .word || text == "." || text == "-" }
}

/// Splits .proto text into words (identifiers and numbers), strings and symbols.
struct Tokenizer {
    private let bytes: [UInt8]
    private var offset: Int
    private var location: Location = Location(line: 1, column: 1)

    /// The last token is of kind `end`.
    static func tokens(of text: String) throws(InvalidSchema) -> [Token] {
        let byteOrderMark = "\u{FEFF}".utf8
        var tokenizer = Tokenizer(
            Array(text.utf8), from: text.utf8.starts(with: byteOrderMark) ? byteOrderMark.count : 0)
        var tokens: [Token] = []
        while true {
            let token = try tokenizer.next()
            tokens.append(token)
            if token.kind == .end { return tokens }
        }
    }

    private init(_ bytes: [UInt8], from offset: Int) { (self.bytes, self.offset) = (bytes, offset) }

    private mutating func next() throws(InvalidSchema) -> Token {
        let previousEnd = offset
        try skipSpace()
        let (start, startLocation) = (offset, location)
        var kind = Token.Kind.word
        if isAtEnd {
            kind = .end
        } else if byte().isDigit || (sees(".") && byte(1).isDigit) {
            skipNumber()
        } else if byte().isWordPart {
            while byte().isWordPart { advance() }
        } else if sees("\"") || sees("'") {
            kind = .string
            try skipString()
        } else {
            kind = .symbol
            repeat { advance() } while UTF8.isContinuation(byte())
        }
        return Token(
            kind: kind, text: String(decoding: bytes[start..<offset], as: UTF8.self), location: startLocation,
            isAdjacent: start == previousEnd)
    }

    private mutating func skipSpace() throws(InvalidSchema) {
        while true {
            if sees(" ") || (byte() >= 9 && byte() <= 13) {
                advance()
            } else if sees("/") && sees("/", 1) {
                while !isAtEnd && !sees("\n") { advance() }
            } else if sees("/") && sees("*", 1) {
                let (start, startLocation) = (offset, location)
                while offset < start + 4 || !sees("*", -2) || !sees("/", -1) {
                    guard !isAtEnd else { throw startLocation.error("The comment does not end.") }
                    advance()
                }
            } else {
                return
            }
        }
    }

    private mutating func skipNumber() {
        while byte().isWordPart || sees(".") {
            if (sees("e") || sees("E")) && (sees("+", 1) || sees("-", 1)) { advance() }
            advance()
        }
    }

    private mutating func skipString() throws(InvalidSchema) {
        let (quote, start) = (byte(), location)
        repeat {
            if sees("\\") { advance() }
            advance()
            guard !isAtEnd else { throw start.error("The string does not end.") }
        } while byte() != quote
        advance()
    }

    private var isAtEnd: Bool { offset >= bytes.count }
    private func byte(_ ahead: Int = 0) -> UInt8 { offset + ahead < bytes.count ? bytes[offset + ahead] : 0 }
    private func sees(_ symbol: Unicode.Scalar, _ ahead: Int = 0) -> Bool {
        byte(ahead) == UInt8(ascii: symbol)
    }

    private mutating func advance() {
        if sees("\n") {
            location = Location(line: location.line + 1, column: 1)
        } else if !UTF8.isContinuation(byte()) {
            location.column += 1
        }
        offset += 1
    }
}

extension UInt8 {
    var isDigit: Bool { self &- UInt8(ascii: "0") < 10 }
    var isWordPart: Bool { isDigit || (self | 0x20) &- UInt8(ascii: "a") < 26 || self == UInt8(ascii: "_") }
}
