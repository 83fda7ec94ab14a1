import SchemaModel
import Vocabulary

/// Converts between the wire format and Protobuf's standard JSON mapping.
struct JSONConverter {
    /// libprotobuf recognizes these by name, and relies on their fields.
    private static let specialTypes: [String] = [
        "Any", "Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue", "DoubleValue",
        "FloatValue",
        "Int64Value", "UInt64Value", "Int32Value", "UInt32Value", "BoolValue", "StringValue", "BytesValue",
    ].map { ".google.protobuf." + $0 }

    private let pool: DescriptorPool
    private let symbols: SymbolTable
    private let table: WireTable
    private let redefinedType: String?
    private let inputMax: Int

    init(pool: DescriptorPool, symbols: SymbolTable, table: WireTable) {
        (self.pool, self.symbols, self.table) = (pool, symbols, table)
        redefinedType = Self.specialTypes.first { name in
            symbols.messageIndexes[name].map { symbols.messages[$0].origin != .builtIn }
                ?? (symbols.enums[name] != nil)
        }
        // For each JSON value, libprotobuf searches the fields or enum values linearly.
        let widths = table.messages.map(\.slots.count) + symbols.enums.values.map(\.values.count)
        inputMax = min(SchemaLimits.decodedBytes, (1 << 29) / widths.reduce(1, max))
    }

    func decode(_ body: UnsafeRawBufferPointer, as message: Int) throws(Violation) -> String {
        let name = try convertibleName(of: message)
        guard body.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
        try PayloadValidator(table).validate(body, as: message)
        var rewriter = PayloadRewriter(symbols: symbols, table: table, for: .converter)
        let bytes = try rewriter.rewrite(RawMessage(ArraySlice(body)), as: message)
        let json: [UInt8]
        do { json = try pool.json(from: bytes, type: name) } catch { throw Self.violation(error.reason) }
        guard json.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
        return String(decoding: json, as: UTF8.self)
    }

    func encode(_ json: [UInt8], as message: Int) throws(Violation) -> [UInt8] {
        let name = try convertibleName(of: message)
        guard json.count <= inputMax else { throw .tooLarge }
        try Self.checkNesting(json)
        let bytes: [UInt8]
        do { bytes = try pool.message(from: json, type: name) } catch { throw Self.violation(error.reason) }
        var rewriter = PayloadRewriter(symbols: symbols, table: table, for: .wire)
        let body = try rewriter.rewrite(RawMessage(bytes[...]), as: message)
        try PayloadValidator(table).validate(body[...], as: message)
        return body
    }

    private func convertibleName(of message: Int) throws(Violation) -> String {
        if let redefinedType {
            throw Violation("JSON is not supported for a schema that redefines \(redefinedType.dropFirst())")
        }
        return String(symbols.messages[message].type.fullName.dropFirst())
    }

    /// libprotobuf limits the nesting of objects, but not of arrays. It also accepts single quotes.
    private static func checkNesting(_ json: [UInt8]) throws(Violation) {
        var depth = 0
        var bytes = json.makeIterator()
        while let byte = bytes.next() {
            switch Unicode.Scalar(byte) {
            case "{", "[": depth += 1
            case "}", "]": depth -= 1
            case "\"", "'":
                while let inner = bytes.next(), inner != byte {
                    if inner == UInt8(ascii: "\\") { _ = bytes.next() }
                }
            default: break
            }
            guard depth <= SchemaLimits.depth else { throw .tooDeep }
        }
    }

    /// libprotobuf's messages have the form `(path): reason`. They quote values, which a violation must not.
    private static func violation(_ message: String) -> Violation {
        var reason = message.prefix { $0 != "\n" }
        var path: Substring = ""
        if reason.first == "(", let end = reason.firstIndex(of: ")") {
            (path, reason) = (reason[..<end].dropFirst(), reason[end...].dropFirst())
        }
        reason = reason.drop { $0 == ":" || $0 == " " }
        if reason.contains("invalid value") { reason = "the value does not match the field's type" }
        let violation = Violation(String(reason.unicodeScalars.prefix(300)))
        return path.isEmpty ? violation : violation.inside(field: String(path))
    }
}
