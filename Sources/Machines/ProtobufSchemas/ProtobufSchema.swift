package import SchemaModel
import Vocabulary

/// A Protobuf schema, from .proto text or a base64 FileDescriptorProto.
package final class ProtobufSchema: ParsedSchema {
    private let file: ProtoFile
    private let descriptor: [UInt8]
    private let symbols: SymbolTable
    private let writtenText: String
    private let normalizedText: String
    private let indexes: MessageIndexes
    private let validator: PayloadValidator
    private let converter: JSONConverter

    package init(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) {
        var loader = SchemaLoader(imports: imports)
        let linked = try loader.loadSchema(text, isNew: isNew)
        (file, descriptor, symbols) = (linked.file, linked.descriptor, loader.symbols)
        writtenText = try FilePrinter.text(of: file, symbols: symbols, style: .asWritten)
        normalizedText = try FilePrinter.text(of: file, symbols: symbols, style: .normalized)
        if isNew && writtenText.isEmpty { throw InvalidSchema("The schema is empty.") }
        indexes = MessageIndexes(loader.indexedMembers(of: file), symbols: symbols)
        let table = WireTable(symbols)
        validator = PayloadValidator(table)
        converter = JSONConverter(pool: loader.pool, symbols: symbols, table: table)
    }

    package func storedText(normalized: Bool) -> String { normalized ? normalizedText : writtenText }

    package func text(format: String) -> String? {
        switch format {
        case "serialized": Base64.encode(descriptor)
        // This is no longer than the stored text, so it is within the size limit.
        case "ignore_extensions": try? FilePrinter.text(of: file, symbols: symbols, style: .withoutExtensions)
        default: nil
        }
    }

    package func recordName(of payload: UnsafeRawBufferPointer) -> String? {
        (try? indexes.split(payload)).map { String(symbols.messages[$0.message].type.fullName.dropFirst()) }
    }

    package func incompatibilities(reading writer: ProtobufSchema, lenient: Bool, budget: inout WorkBudget)
        throws(InvalidSchema) -> [String]
    {
        var check = CompatibilityCheck(reader: symbols, writer: writer.symbols, budget: budget)
        defer { budget = check.budget }
        return try check.run(reader: file, writer: writer.file)
    }

    package func validate(_ payload: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation) {
        // The walk is linear, and fast.
        guard budget.spend(1 + payload.count / 16) else {
            throw Violation("validation exceeds the work limit")
        }
        let (message, body) = try indexes.split(payload)
        try validator.validate(body, as: message)
    }

    package func decode(_ payload: UnsafeRawBufferPointer) throws(Violation) -> String {
        let (message, body) = try indexes.split(payload)
        return try converter.decode(body, as: message)
    }

    /// The name of the message may omit the package.
    package func encode(json: [UInt8], message name: String?) throws(Violation) -> [UInt8] {
        let selected = indexes.first { index in
            guard let name = name?.utf8 else { return true }
            let message = symbols.messages[index]
            return name.elementsEqual(message.type.fullName.utf8.dropFirst())
                || name.elementsEqual(message.nameInPackage.utf8)
        }
        guard let selected else {
            throw Violation("the schema declares no message" + (name.map { " named \($0)" } ?? ""))
        }
        return try selected.prefix + converter.encode(json, as: selected.message)
    }
}
