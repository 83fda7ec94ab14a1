import SchemaModel

/// A position in a file's tokens.
final class TokenReader {
    private let tokens: [Token]
    private var index: Int = 0

    init(_ tokens: [Token]) { self.tokens = tokens }

    var location: Location { tokens[index].location }

    /// Whether only names precede the next `=`, as in `extend.v1.M m = 1`.
    var startsField: Bool { tokens[index...].first { !$0.isNamePart }?.text == "=" }

    func peek(_ ahead: Int = 0) -> Token { tokens[min(index + ahead, tokens.count - 1)] }

    @discardableResult func take() -> String {
        defer { index = min(index + 1, tokens.count - 1) }
        return tokens[index].text
    }

    func accept(_ text: String) -> Bool {
        guard tokens[index].text == text else { return false }
        take()
        return true
    }

    /// Does not match the start of a longer name, such as `message.Header`, or the name of an enum value.
    func accept(keyword: String) -> Bool {
        tokens[index].text == keyword && !(peek(1).isAdjacent && peek(1).isNamePart) && peek(1).text != "="
            && accept(keyword)
    }

    func expect(_ text: String) throws(InvalidSchema) {
        guard accept(text) else { throw expected("\"\(text)\"") }
    }

    /// Skips empty statements. Returns false after the closing brace.
    func continuesBlock() throws(InvalidSchema) -> Bool {
        while accept(";") {}
        guard peek().kind != .end else { throw expected("\"}\"") }
        return !accept("}")
    }

    /// Letters, digits, underscores, hyphens and dots, in any order. Spaces may surround a dot.
    func word(_ what: String) throws(InvalidSchema) -> String {
        guard peek().isNamePart else { throw expected(what) }
        var word = take()
        while peek().isNamePart && (peek().isAdjacent || peek().text == "." || tokens[index - 1].text == ".")
        {
            word += take()
        }
        guard tokens[index - 1].text != ".", word != "-" else { throw expected(what) }
        return word
    }

    func name(_ what: String = "a name") throws(InvalidSchema) -> String {
        let start = location
        let name = try word(what)
        try ProtoFile.checkLength(of: name, at: start)
        return name
    }

    func integer() throws(InvalidSchema) -> Int {
        let sign = accept("-") ? "-" : ""
        guard let value = Literals.integer(sign + peek().text).flatMap({ Int32(exactly: $0) }) else {
            throw expected("a 32-bit integer")
        }
        take()
        return Int(value)
    }

    /// Joins consecutive strings.
    func string() throws(InvalidSchema) -> [UInt8] {
        guard peek().kind == .string else { throw expected("a string") }
        var bytes: [UInt8] = []
        while peek().kind == .string { bytes += Literals.unescape(Array(take().utf8).dropFirst().dropLast()) }
        return bytes
    }

    func text() throws(InvalidSchema) -> String { String(decoding: try string(), as: UTF8.self) }

    func expected(_ what: String) -> InvalidSchema {
        let found = peek().kind == .end ? "the end of the text" : TextWriter.excerpt(peek().text)
        return location.error("Expected \(what), but found \(found).")
    }
}
