import SchemaModel
import Vocabulary

/// Reads the encoded options of a client's descriptor. It leaves out those that no known file declares.
final class OptionDecoder {
    /// `order` puts standard options in their order of declaration, before Confluent's and then other extensions.
    private typealias Declaration = (key: String, field: Field, order: Int)

    private let symbols: SymbolTable
    private var declarations: [String: [Int: Declaration]] = [:]
    private var enumNames: [String: [Int: String]] = [:]
    private let omitsLaterOptions: Bool

    /// The standard options since Protobuf 22. The stored text of a proto2 or proto3 descriptor omits them, except for a
    /// field's `debug_redact`. Ids depend on that text.
    private static let laterOptions: Set<String> = [
        "debug_redact", "declaration", "deprecated_legacy_json_field_conflicts", "edition_defaults",
        "feature_support",
        "features", "retention", "targets", "verification",
    ]

    init(symbols: SymbolTable, omitsLaterOptions: Bool) {
        (self.symbols, self.omitsLaterOptions) = (symbols, omitsLaterOptions)
    }

    func options(_ raw: RawMessage, type: String) throws(InvalidSchema) -> [Option] {
        try entries(raw, type: type, depth: 1).flatMap { key, value in
            let isExtension = key.hasPrefix("[")
            let part = Option.NamePart(
                name: isExtension ? String(key.dropFirst().dropLast()) : key, isExtension: isExtension)
            return value.items.map { Option(path: [part], value: $0) }
        }
    }

    private func entries(_ raw: RawMessage, type: String, depth: Int) throws(InvalidSchema) -> [Option.Entry]
    {
        guard depth <= Option.depthMax else { throw InvalidSchema(Option.tooDeep) }
        let declared = fields(of: type)
        var present = raw.fields.compactMap { parts in
            declared[parts[0].number].map { (declaration: $0, parts: parts) }
        }
        if depth == 1 { present.sort { $0.declaration.order < $1.declaration.order } }
        // Confluent prints these two parameters with the value first.
        if type == ".confluent.Meta.ParamsEntry" && ["precision", "scale"].contains(raw.text(1)) {
            present.reverse()
        }
        var result: [Option.Entry] = []
        for ((key, field, _), parts) in present {
            let values = try values(parts, of: field, depth: depth)
            if let last = values.last {
                result.append((key, field.label == .repeated ? .list(values) : last))
            }
        }
        return result
    }

    private func values(_ parts: [RawMessage.Entry], of field: Field, depth: Int) throws(InvalidSchema)
        -> [Option.Value]
    {
        let parts = parts.flatMap { $0.unpacked(as: field.kind.wireType) }
        guard
            parts.allSatisfy({
                $0.type == field.kind.wireType || (field.kind.hasFields && $0.type == .startGroup)
            })
        else {
            throw InvalidSchema("The value of option \(field.name) does not match its type.")
        }
        guard field.kind.hasFields else { return parts.map { scalar($0, of: field) } }
        var values: [Option.Value] = []
        for raw in field.label == .repeated
            ? parts.map({ RawMessage($0.bytes) }) : [RawMessage(merging: parts)]
        {
            values.append(.message(try entries(raw, type: field.type.full, depth: depth + 1)))
        }
        return values
    }

    private func scalar(_ entry: RawMessage.Entry, of field: Field) -> Option.Value {
        switch field.kind {
        case .string, .bytes, .message, .group: .string(Array(entry.bytes))
        case .bool: .word(String(entry.bits != 0))
        case .double: .word(Double(bitPattern: entry.bits).description)
        case .float: .word(Float(bitPattern: UInt32(truncatingIfNeeded: entry.bits)).description)
        case .int32, .sfixed32: .word(String(entry.int32))
        case .int64, .sfixed64: .word(String(Int(truncatingIfNeeded: entry.bits)))
        case .uint32, .uint64, .fixed32, .fixed64: .word(String(entry.bits))
        case .sint32, .sint64: .word(String(Int(zigzag: entry.bits)))
        case .enum: .word(names(of: field.type.full)[entry.int32] ?? String(entry.int32))
        }
    }

    private func fields(of type: String) -> [Int: Declaration] {
        if let known = declarations[type] { return known }
        var all = symbols.fields(of: type).filter { $0.key != "uninterpreted_option" }
        if omitsLaterOptions, case .message(let standard) = DescriptorFile.symbols.byName[type]?.first,
            standard === symbols.message(type)
        {
            all.removeAll { Self.laterOptions.contains($0.key) }
        }
        if omitsLaterOptions && type == ".google.protobuf.FieldOptions" {
            all.append(
                ("debug_redact", Field(name: "debug_redact", number: Tag.Options.debugRedact, kind: .bool)))
        }
        var byNumber: [Int: Declaration] = [:]
        for (index, (key, field)) in all.enumerated() {
            let order =
                key.hasPrefix("[") ? all.count + (key.hasPrefix("[confluent.") ? 0 : field.number) : index
            byNumber[field.number] = (key, field, order)
        }
        declarations[type] = byNumber
        return byNumber
    }

    private func names(of type: String) -> [Int: String] {
        if let known = enumNames[type] { return known }
        var names: [Int: String] = [:]
        for value in (symbols.enumeration(type)?.values ?? []).reversed() { names[value.number] = value.name }
        enumNames[type] = names
        return names
    }
}
