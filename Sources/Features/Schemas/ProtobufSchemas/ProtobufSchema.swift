package import SchemaModel
import Vocabulary

/// A Protobuf schema, from .proto text or a base64 FileDescriptorProto.
package final class ProtobufSchema: ParsedSchema {
    package let reservedBytes: Int
    package let unenforced: [String]
    private let linked: LinkedFile
    /// Its own, then those of its direct and indirect imports.
    private let files: [FileSymbols]
    private let writtenText: String
    private let normalizedText: String
    private let indexes: MessageIndexes
    private let validator: PayloadValidator
    private let converter: JSONConverter

    private var file: ProtoFile { linked.file }
    private var symbols: SymbolTable { SymbolTable(files) }

    package convenience init(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) {
        try self.init(text: text, imports: imports, isNew: isNew, pool: .shared)
    }

    package init(text: String, imports: [SchemaImport], isNew: Bool, pool: ImportPool) throws(InvalidSchema) {
        let loader = SchemaLoader(imports: imports, pool: pool, isNew: isNew)
        let linked = try loader.loadSchema(text)
        self.linked = linked
        files = LinkedFile.closure(of: [linked]).map(\.symbols)
        let symbols = SymbolTable(files)
        func print(_ style: FilePrinter.Style) throws(InvalidSchema) -> String {
            do { return try FilePrinter.text(of: linked.file, symbols: symbols, style: style) } catch {
                if isNew { throw error }
                return text
            }
        }
        (writtenText, normalizedText) = try (print(.asWritten), print(.normalized))
        if isNew && writtenText.isEmpty { throw InvalidSchema("The schema is empty.") }
        indexes = MessageIndexes(topLevel: linked.indexed)
        let table = WireTable(roots: indexes.messages, symbols: symbols)
        validator = PayloadValidator(table)
        converter = JSONConverter(files: files, table: table)
        unenforced = table.unenforced
        let own: Int = 768 + 8 * files.count + writtenText.utf8.count + normalizedText.utf8.count
        reservedBytes = own + linked.footprint + table.footprint + loader.unsharedBytes
    }

    package func storedText(normalized: Bool) -> String { normalized ? normalizedText : writtenText }

    package func text(format: String) -> String? {
        switch format {
        case "serialized": Base64.encode(DescriptorWriter(linked, files: files).write())
        // This is no longer than the stored text, so it is within the size limit.
        case "ignore_extensions": try? FilePrinter.text(of: file, symbols: symbols, style: .withoutExtensions)
        default: nil
        }
    }

    package func recordName(of payload: UnsafeRawBufferPointer) -> String? {
        (try? indexes.split(payload)).map { String(indexes.messages[$0.message].type.fullName.dropFirst()) }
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
            throw Violation(overLimit: "validation exceeds the limit on steps")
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
            let message = indexes.messages[index]
            return name.elementsEqual(message.type.fullName.utf8.dropFirst())
                || name.elementsEqual(message.nameInPackage.utf8)
        }
        guard let selected else {
            throw Violation("the schema declares no message" + (name.map { " named \($0)" } ?? ""))
        }
        return try selected.prefix + converter.encode(json, as: selected.message)
    }
}
