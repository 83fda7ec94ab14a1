import CProtobuf
import SchemaModel
import Vocabulary

/// The types of one conversion. It describes them to libprotobuf's JSON converter as the converter asks for them.
final class ConverterTypes {
    /// libprotobuf recognizes these by name, and relies on their fields.
    private static let specialFiles: [FileSymbols] = [
        "any", "duration", "field_mask", "struct", "timestamp", "wrappers",
    ]
    .map { BuiltInFiles.symbols(of: "google/protobuf/\($0).proto") }
    /// Hides the name of a type that a schema redefines.
    private static let disguise: Character = "~"

    let symbols: SymbolTable
    /// Includes those of all fields in the input. Nil if they are unknown.
    var names: Set<ExactText>? = []
    private let descriptions: TypeDescriptions
    private var rows: [ObjectIdentifier: (table: WireTable, message: Int)] = [:]
    private let schemaTable: WireTable
    private var builtSlots: WorkBudget = WorkBudget(steps: 1_000_000)
    private var redefined: [String: Bool] = [:]
    /// The most fields or enum values that a type may have.
    private let widthMax: Int
    private var failure: Violation?
    private let root: DeclaredMessage

    init(
        files: [FileSymbols], table: WireTable, root: Int, _ descriptions: TypeDescriptions,
        widthMax: Int = .max
    ) {
        self.descriptions = descriptions
        (symbols, schemaTable, self.root, self.widthMax) = (
            SymbolTable(files), table, table.types[root], widthMax
        )
    }

    /// An `Any` can hold a message that no field reaches, which then gets a table of its own.
    func row(of message: DeclaredMessage) throws(Violation) -> (table: WireTable, message: Int) {
        if let index = schemaTable.index(of: message) { return (schemaTable, index) }
        if let known = rows[ObjectIdentifier(message)] { return known }
        let table = WireTable(roots: [message], symbols: symbols)
        guard builtSlots.spend(table.slots.count) else {
            throw Violation(overLimit: "the types in the Any values have more than 1000000 fields")
        }
        for (index, type) in table.types.enumerated() where rows[ObjectIdentifier(type)] == nil {
            rows[ObjectIdentifier(type)] = (table, index)
        }
        return (table, 0)
    }

    /// Whether the name is that of a type with its own JSON form, but the fields are not.
    func isRedefined(_ fullName: String) -> Bool {
        guard fullName.hasPrefix(".google.protobuf."),
            let file = Self.specialFiles.first(where: { $0.byName[fullName] != nil })
        else { return false }
        if let known = redefined[fullName] { return known }
        let standard = SymbolTable([file])
        let differs = file.byName.keys.contains { !matches($0, in: standard) }
        redefined[fullName] = differs
        return differs
    }

    /// Returns the output, or else libprotobuf's error message.
    func convert(_ input: [UInt8], toJSON: Bool) throws(Violation) -> (isOK: Bool, bytes: [UInt8]) {
        let result = nt_proto_convert(
            toJSON, url(root.type.fullName), input, input.count, Unmanaged.passUnretained(self).toOpaque()
        ) {
            context, name, isEnum, type in
            let types = Unmanaged<ConverterTypes>.fromOpaque(context).takeUnretainedValue()
            guard let bytes = types.describe(String(cString: name), isEnum: isEnum) else { return false }
            return nt_proto_type_set(type, bytes, bytes.count)
        }
        defer { nt_proto_result_free(result) }
        if let failure { throw failure }
        return (result.ok, Array(UnsafeBufferPointer(start: result.bytes, count: result.size)))
    }

    private func matches(_ name: String, in standard: SymbolTable) -> Bool {
        guard !symbols.isAmbiguous(name) else { return false }
        guard let expected = standard.message(name)?.type else { return symbols.enumeration(name) != nil }
        guard let type = symbols.message(name)?.type, type.isMapEntry == expected.isMapEntry,
            !type.isMessageSet,
            symbols.extensions(of: name).isEmpty
        else { return false }
        return type.fields.elementsEqual(expected.fields) { (a: Field, b: Field) in
            (a.name, a.number, a.wireKind, a.type.full) == (b.name, b.number, b.wireKind, b.type.full)
                && a.oneof == b.oneof && a.label == b.label && !a.isUnresolved
                && (a.options.isEmpty || a.jsonName == b.jsonName)
        }
    }

    private func name(_ fullName: String) -> String {
        fullName.dropFirst() + (isRedefined(fullName) ? String(Self.disguise) : "")
    }

    private func url(_ fullName: String) -> String { "type.googleapis.com/" + name(fullName) }

    /// A google.protobuf.Type or Enum.
    private func describe(_ requested: String, isEnum: Bool) -> [UInt8]? {
        let fullName = "." + requested.prefix { $0 != Self.disguise }
        guard requested == name(fullName) else { return nil }
        func bytes(_ key: TypeDescriptions.Key, _ make: () throws(Violation) -> TypeDescription)
            throws(Violation) -> [UInt8]
        {
            let known: TypeDescription? = descriptions[key]
            let description: TypeDescription = if let known { known } else { try make() }
            if known == nil { descriptions[key] = description }
            try checkWidth(description.width)
            var output: [UInt8] = []
            output.append(Tag.name, text: requested)
            return output + description.bytes(for: names)
        }
        do {
            if isEnum, let type = symbols.enumeration(fullName) {
                return try bytes(.enumeration(fullName.exact)) { () throws(Violation) in describe(type) }
            }
            guard !isEnum, let message = fullName == root.type.fullName ? root : symbols.message(fullName)
            else { return nil }
            return try bytes(.message(ObjectIdentifier(message))) { () throws(Violation) in
                try describe(message)
            }
        } catch {
            failure = error
            return nil
        }
    }

    private func describe(_ type: EnumType) -> TypeDescription {
        var names = UniqueNames()
        var output: TypeDescription = TypeDescription()
        output.width = type.values.count
        for value in type.values {
            var bytes: [UInt8] = []
            bytes.append(Tag.name, text: names.claim(value.name))
            bytes.append(Tag.EnumValue.number, integer: value.number)
            output.frame.append(Tag.Enum.values, bytes: bytes)
        }
        return output
    }

    /// The converter supports neither groups nor extensions, so they become ordinary fields.
    private func describe(_ message: DeclaredMessage) throws(Violation) -> TypeDescription {
        let (table, row) = try row(of: message)
        let jsonNames = message.type.isMapEntry ? ["key", "value"] : message.type.jsonNames
        var names = UniqueNames()
        var output: TypeDescription = TypeDescription()
        output.width = table.messages[row].slots.count
        for index in table.messages[row].slots {
            let (slot, (key, field)) = (table.slots[index], table.declaration(index))
            var bytes: [UInt8] = []
            bytes.append(
                Tag.TypeField.kind, integer: Int((slot.kind.hasFields ? .message : slot.kind).rawValue))
            bytes.append(Tag.TypeField.cardinality, integer: slot.isRepeated ? 3 : 1)
            bytes.append(Tag.TypeField.number, integer: slot.number)
            let (name, jsonName): (String, String) = (
                names.claim(key), table.position(index).map { jsonNames[$0] } ?? key
            )
            bytes.append(Tag.TypeField.name, text: name)
            bytes.append(Tag.TypeField.jsonName, text: jsonName)
            if slot.kind.hasFields || slot.kind == .enum {
                bytes.append(Tag.TypeField.typeURL, text: url(field.type.full))
            }
            if let oneof = field.oneof, !slot.isRepeated {
                bytes.append(Tag.TypeField.oneof, integer: oneof + 1)
            }
            output.addField(bytes, names: [key.exact, name.exact, jsonName.exact])
        }
        for oneof in message.type.oneofs { output.frame.append(Tag.TypeMessage.oneofs, text: oneof.name) }
        if table.isMapEntry(row) { output.frame.append(Tag.TypeMessage.options, bytes: Self.mapEntryOption) }
        return output
    }

    private func checkWidth(_ width: Int) throws(Violation) {
        guard width <= widthMax else {
            throw Violation(
                overLimit: "JSON of this size is limited to types with \(widthMax) fields or enum values")
        }
    }

    /// A google.protobuf.Option whose value is an Any with a BoolValue.
    private static let mapEntryOption: [UInt8] = {
        var (flag, any, option): ([UInt8], [UInt8], [UInt8]) = ([], [], [])
        flag.append(1, integer: 1)
        any.append(2, bytes: flag)
        option.append(Tag.name, text: "map_entry")
        option.append(2, bytes: any)
        return option
    }()
}
