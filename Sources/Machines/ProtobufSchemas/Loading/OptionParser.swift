import CProtobuf
import SchemaModel

/// Reads an option from its tokens. libprotobuf's parser keeps neither the spelling of numbers nor the structure of
/// values in braces, and the stored text has both.
struct OptionParser {
    private var tokens: ArraySlice<String>
    /// Of the extension names that were read.
    private(set) var nameCount: Int = 0

    init(_ tokens: ArraySlice<String>) { self.tokens = tokens }

    static func unescape(_ literal: String) throws(InvalidSchema) -> [UInt8] {
        try nt_proto_unescape(Array(literal.utf8), literal.utf8.count).take()
    }

    mutating func option() throws(InvalidSchema) -> Option {
        _ = accept("option")
        var path: [Option.NamePart] = []
        repeat {
            let isExtension = accept("(")
            path.append(.init(name: try isExtension ? name(until: ")") : word(), isExtension: isExtension))
        } while accept(".")
        try expect("=")
        return Option(path: path, value: try accept("[") ? list(depth: path.count) : value(depth: path.count))
    }

    mutating func scalar() throws(InvalidSchema) -> Option.Value {
        guard isAtString else { return .word(try (accept("-") ? "-" : "") + word()) }
        var bytes: [UInt8] = []
        while isAtString { bytes += try Self.unescape(tokens.removeFirst()) }
        return .string(bytes)
    }

    private mutating func value(depth: Int) throws(InvalidSchema) -> Option.Value {
        guard depth <= Option.depthMax else { throw .optionTooDeep }
        guard let closer = accept("{") ? "}" : accept("<") ? ">" : nil else { return try scalar() }
        var entries: [Option.Entry] = []
        while !accept(closer) {
            let key = try accept("[") ? "[" + name(until: "]") + "]" : word()
            _ = accept(":")
            entries.append((key, try accept("[") ? list(depth: depth + 1) : value(depth: depth + 1)))
            _ = accept(",") || accept(";")
        }
        return .message(grouped(entries).map { ($0, $1.count == 1 ? $1[0] : .list($1.flatMap(\.items))) })
    }

    private mutating func list(depth: Int) throws(InvalidSchema) -> Option.Value {
        var items: [Option.Value] = []
        while !accept("]") {
            items.append(try value(depth: depth))
            if tokens.first != "]" { try expect(",") }
        }
        return .list(items)
    }

    private mutating func name(until closer: String) throws(InvalidSchema) -> String {
        nameCount += 1
        var name = accept(".") ? "." : ""
        while tokens.first?.utf8.first.map({ $0 > UInt8(ascii: "9") }) == true {
            name += try word()
            if accept(closer) { return name }
            guard tokens.first == "." || tokens.first == "/" else { break }
            name += tokens.removeFirst()
        }
        throw unexpected
    }

    /// An identifier or a number.
    private mutating func word() throws(InvalidSchema) -> String {
        guard let token = tokens.first, !isAtString,
            token.utf8.contains(where: { $0.isAlphanumeric || $0 == UInt8(ascii: "_") })
        else { throw unexpected }
        return tokens.removeFirst()
    }

    private var isAtString: Bool {
        let first = tokens.first?.unicodeScalars.first
        return first == "\"" || first == "'"
    }

    private var unexpected: InvalidSchema {
        InvalidSchema(
            "Unexpected \(TextWriter.quoted(Array((tokens.first ?? "").utf8.prefix(100)))) in an option.")
    }

    private mutating func accept(_ token: String) -> Bool {
        guard tokens.first == token else { return false }
        tokens.removeFirst()
        return true
    }

    private mutating func expect(_ token: String) throws(InvalidSchema) {
        guard accept(token) else { throw unexpected }
    }
}

extension InvalidSchema {
    static var optionTooDeep: InvalidSchema {
        InvalidSchema("An option is nested more than \(Option.depthMax) levels deep.")
    }
}

extension UInt8 {
    var isAlphanumeric: Bool { self &- UInt8(ascii: "0") < 10 || (self | 0x20) &- UInt8(ascii: "a") < 26 }
}
