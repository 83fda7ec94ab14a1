import SchemaModel
import Vocabulary

/// Converts between the wire format and Protobuf's standard JSON mapping.
struct JSONConverter {
    private let files: [FileSymbols]
    private let table: WireTable
    private let descriptions: TypeDescriptions = TypeDescriptions()

    init(files: [FileSymbols], table: WireTable) { (self.files, self.table) = (files, table) }

    func decode(_ body: UnsafeRawBufferPointer, as message: Int) throws(Violation) -> String {
        guard body.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
        try PayloadValidator(table).validate(body, as: message)
        let types = ConverterTypes(files: files, table: table, root: message, descriptions)
        var rewriter = PayloadRewriter(types: types, table: table, for: .converter)
        let (isOK, json) = try types.convert(
            rewriter.rewrite(RawMessage(ArraySlice(body)), as: message), toJSON: true)
        guard isOK else { throw Self.violation(json, depthMax: 64) }
        guard json.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
        return String(decoding: json, as: UTF8.self)
    }

    func encode(_ json: [UInt8], as message: Int) throws(Violation) -> [UInt8] {
        guard json.count <= SchemaLimits.decodedBytes else { throw .tooLarge }
        // For each JSON value, libprotobuf searches the fields or enum values linearly.
        let types = ConverterTypes(
            files: files, table: table, root: message, descriptions, widthMax: (1 << 29) / max(json.count, 1))
        let prepared: [UInt8] = try JSONPreparation.prepare(json, names: &types.names)
        let (isOK, bytes) = try types.convert(prepared, toJSON: false)
        guard isOK else { throw Self.violation(bytes, depthMax: SchemaLimits.depth) }
        var rewriter = PayloadRewriter(types: types, table: table, for: .wire)
        let body = try rewriter.rewrite(RawMessage(bytes[...]), as: message)
        try PayloadValidator(table).validate(body[...], as: message)
        return body
    }

    /// libprotobuf's messages have the form `(path): reason`. They quote values, which a violation must not.
    private static func violation(_ output: [UInt8], depthMax: Int) -> Violation {
        let message = String(decoding: output.prefix(1000), as: UTF8.self)
        if message.hasPrefix("Message too deep") {
            return Violation(overLimit: "JSON is limited to messages that are nested \(depthMax) levels deep")
        }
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
