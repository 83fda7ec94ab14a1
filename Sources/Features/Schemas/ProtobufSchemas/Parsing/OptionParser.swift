import SchemaModel

/// Reads options, with the spelling of numbers and the structure of values that the stored text keeps.
final class OptionParser {
    private let tokens: TokenReader
    /// Of the extension names that were read.
    private(set) var nameCount: Int = 0
    private(set) var usesMeta: Bool = false
    private(set) var usesFeatures: Bool = false

    init(_ tokens: TokenReader) { self.tokens = tokens }

    /// Nil if the next statement is not an option.
    func statement() throws(InvalidSchema) -> Option? {
        guard tokens.accept(keyword: "option") else { return nil }
        let option = try option()
        try tokens.expect(";")
        return option
    }

    func bracketed() throws(InvalidSchema) -> [Option] {
        guard tokens.accept("[") else { return [] }
        var options: [Option] = []
        while !tokens.accept("]") {
            options.append(try option())
            _ = tokens.accept(",")
        }
        return options
    }

    private func option() throws(InvalidSchema) -> Option {
        var path: [Option.NamePart] = []
        repeat {
            guard path.count < Option.depthMax else { throw tokens.location.error(Option.tooDeep) }
            if let name = try extensionName() {
                path.append(.init(name: name, isExtension: true))
            } else {
                path.append(.init(name: try plainName()))
            }
        } while tokens.accept(".")
        try tokens.expect("=")
        let name = path[0].name.drop { $0 == "." }
        if name.hasPrefix("confluent.") && name.hasSuffix("_meta") { usesMeta = true }
        if name == "features" && !path[0].isExtension { usesFeatures = true }
        return Option(path: path, value: try value(depth: path.count))
    }

    private func value(depth: Int) throws(InvalidSchema) -> Option.Value {
        if tokens.peek().text == "[" && tokens.peek(1).text == "]" { return try list(depth: depth) }
        guard depth <= Option.depthMax else { throw tokens.location.error(Option.tooDeep) }
        if tokens.peek().kind == .string { return .string(try tokens.string()) }
        if tokens.peek().text == "[" { return try list(depth: depth) }
        guard let closer = tokens.accept("{") ? "}" : tokens.accept("<") ? ">" : nil else {
            return .word(try (tokens.accept("-") ? "-" : "") + tokens.word("a value"))
        }
        var entries: [Option.Entry] = []
        while !tokens.accept(closer) {
            let key = try key()
            _ = tokens.accept(":")
            entries.append((key, try value(depth: depth + 1)))
            _ = tokens.accept(",") || tokens.accept(";")
        }
        return .message(grouped(entries).map { ($0, $1.count == 1 ? $1[0] : .list($1.flatMap(\.items))) })
    }

    private func key() throws(InvalidSchema) -> String {
        if let name = try extensionName() { return "[\(name)]" }
        // The colon is optional, so `a-1` is a key and its value, but `a-b:` is a key.
        let precedesNumber =
            tokens.peek().kind == .word && tokens.peek(1).text == "-"
            && ![":", "{", "-", "."].contains(tokens.peek(3).text)
        return try precedesNumber ? tokens.take() : tokens.name("a field name")
    }

    private func list(depth: Int) throws(InvalidSchema) -> Option.Value {
        try tokens.expect("[")
        var items: [Option.Value] = []
        while !tokens.accept("]") {
            items += try value(depth: tokens.peek().text == "[" ? depth + 1 : depth).items
            if tokens.peek().text != "]" { try tokens.expect(",") }
        }
        return .list(items)
    }

    private func extensionName() throws(InvalidSchema) -> String? {
        guard let closer = tokens.accept("(") ? ")" : tokens.accept("[") ? "]" : nil else { return nil }
        nameCount += 1
        var name = try tokens.name()
        while tokens.accept("/") { name += try "/" + tokens.name() }
        try tokens.expect(closer)
        return name
    }

    private func plainName() throws(InvalidSchema) -> String {
        guard tokens.peek().kind == .word else { throw tokens.expected("an option name") }
        var name = tokens.take()
        while tokens.peek().isAdjacent && tokens.peek().isNamePart && tokens.peek().text != "." {
            name += tokens.take()
        }
        return name
    }
}
