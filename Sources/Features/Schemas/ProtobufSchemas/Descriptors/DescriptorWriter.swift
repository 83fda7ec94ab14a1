import Vocabulary

/// Writes the FileDescriptorProto for `format=serialized`.
///
/// Deserializers load it into a Protobuf runtime, which applies protoc's rules. So where a schema breaks them, this
/// writes the nearest file that keeps them and has the same wire format: it renames what is invalid or declared twice,
/// and turns a field of an unknown type into bytes.
final class DescriptorWriter {
    private let linked: LinkedFile
    private let symbols: SymbolTable
    private let options: OptionEncoder
    private var enumValueNames: [String: Set<String>] = [:]

    init(_ linked: LinkedFile, files: [FileSymbols]) {
        (self.linked, symbols) = (linked, SymbolTable(files))
        options = OptionEncoder(files: files, hasFeatures: linked.file.effectiveEdition != nil)
    }

    func write() -> [UInt8] {
        let file = linked.file
        var output: [UInt8] = []
        // Confluent's clients also use this name.
        var fileNames = UniqueNames(taken: LinkedFile.closure(of: linked.dependencies).map(\.name))
        output.append(Tag.name, text: fileNames.claim("default"))
        if !file.package.isEmpty { output.append(Tag.File.package, text: Self.path(file.package)) }
        let (imports, optionImports) = imports()
        for (index, imported) in imports.enumerated() {
            output.append(Tag.File.imports, text: imported.name)
            if linked.reexported.contains(where: { $0 === imported }) {
                output.append(Tag.File.publicImports, integer: index)
            }
        }
        for imported in optionImports where file.edition == .of2024 {
            output.append(Tag.File.optionImports, text: imported.name)
        }
        var names = UniqueNames()
        output += encode(file.members, Tag.File.members, names: &names)
        for service in file.services {
            output.append(Tag.File.services, bytes: name(service.name, &names) + encode(service))
        }
        output += encode(file.options, Tag.File.options, "File")
        if let edition = file.effectiveEdition {
            output.append(Tag.File.syntax, text: "editions")
            output.append(Tag.File.edition, integer: edition.number)
        } else if file.isProto3 {
            output.append(Tag.File.syntax, text: "proto3")
        }
        return output
    }

    /// A runtime must have each plain import, but need not have those that only options use.
    private func imports() -> (plain: [LinkedFile], forOptions: [LinkedFile]) {
        let declared = Set(linked.file.imports.filter { $0.kind == .option }.map(\.name.exact))
        let members = linked.file.members
        let fields = members.extensions + members.allMessages.flatMap { $0.fields + $0.members.extensions }
        let types = Set(fields.flatMap { [$0.type.full, $0.extendee.full] })
        func isForOptions(_ file: LinkedFile) -> Bool {
            (declared.contains(file.name.exact) || BuiltInFiles.declaresLanguageFeatures(file.name))
                && types.isDisjoint(with: file.symbols.byName.keys)
        }
        return (linked.dependencies.filter { !isForOptions($0) }, linked.dependencies.filter(isForOptions))
    }

    /// Types claim their names first, because fields refer to them.
    private func encode(_ members: Members, _ tags: Tag.Members, names: inout UniqueNames) -> [UInt8] {
        var output: [UInt8] = []
        // Message indexes count only declared messages, so the types of maps and groups go last.
        for message in members.declaredMessages + members.messages.filter(\.isImplicit) {
            output.append(tags.messages, bytes: name(message.name, &names) + encode(message))
        }
        let enumNames = members.enums.map { name($0.name, &names) }
        for (type, name) in zip(members.enums, enumNames) {
            output.append(tags.enums, bytes: name + encode(type, names: &names))
        }
        for field in members.extensions where field.number > 0 {
            let ranges = symbols.message(field.extendee.full)?.type.extensionRanges ?? []
            guard
                ranges.contains(where: {
                    $0.ranges.contains { $0.first <= field.number && field.number <= $0.last }
                })
            else { continue }
            var bytes = name(field.name, &names) + encode(field)
            bytes.append(Tag.Field.extendee, text: Self.path(field.extendee.full))
            output.append(tags.extensions, bytes: bytes)
        }
        return output
    }

    private func encode(_ message: MessageType) -> [UInt8] {
        var names = UniqueNames()
        var output = encode(message.members, Tag.Message.members, names: &names)
        output += encodeFields(of: message, names: &names)
        for statement in message.extensionRanges {
            let options = encode(statement.options, Tag.Range.options, "ExtensionRange")
            for range in encode(statement.ranges, isEnum: false) {
                output.append(Tag.Message.extensionRanges, bytes: range + options)
            }
        }
        var declared = message.options.filter { !$0.isNamed("map_entry") }
        if message.isMapEntry { declared.append(Option(flag: "map_entry")) }
        output += encode(declared, Tag.Message.options, "Message")
        for range in encode(message.reserved.flatMap(\.ranges), isEnum: false) {
            output.append(Tag.Message.reservedRanges, bytes: range)
        }
        for name in message.reserved.flatMap(\.names) { output.append(Tag.Message.reservedNames, text: name) }
        if let visibility = message.visibility {
            output.append(Tag.Message.visibility, integer: visibility.number)
        }
        return output
    }

    private func encodeFields(of message: MessageType, names: inout UniqueNames) -> [UInt8] {
        var numbers: Set<Int> = []
        let fields = zip(message.fields, message.jsonNames).filter {
            $0.0.hasValidNumber && numbers.insert($0.0.number).inserted
        }
        var oneofs: [MessageType.Oneof] = []
        var indexes: [Int: Int] = [:]
        for (field, _) in fields where field.label == nil {
            guard let oneof = field.oneof, indexes[oneof] == nil else { continue }
            indexes[oneof] = oneofs.count
            oneofs.append(message.oneofs[oneof])
        }
        var output: [UInt8] = []
        for (field, jsonName) in fields {
            let name = names.claim(Self.identifier(field.name))
            var bytes: [UInt8] = []
            bytes.append(Tag.name, text: name)
            bytes += encode(field, isInMap: message.isMapEntry)
            if linked.file.isProto3 && field.label == .optional {
                bytes.append(Tag.Field.oneof, integer: oneofs.count)
                oneofs.append(.init(name: name.hasPrefix("_") ? "X" + name : "_" + name, options: []))
            } else if field.label == nil, let index = field.oneof.flatMap({ indexes[$0] }) {
                bytes.append(Tag.Field.oneof, integer: index)
            }
            if jsonName != name.camelCased || field.options.value("json_name") != nil {
                bytes.append(Tag.Field.jsonName, text: jsonName)
            }
            output.append(Tag.Message.fields, bytes: bytes)
        }
        for oneof in oneofs {
            output.append(
                Tag.Message.oneofs,
                bytes: name(oneof.name, &names) + encode(oneof.options, Tag.Oneof.options, "Oneof"))
        }
        return output
    }

    private func encode(_ field: Field, isInMap: Bool = false) -> [UInt8] {
        let isProto3 = linked.file.isProto3
        var kind = field.isUnresolved ? .bytes : field.kind
        // Runtimes refuse a closed enum in proto3, and in a map unless it starts with zero.
        if let type = symbols.enumeration(field.type.full), type.isClosed,
            isProto3 || (isInMap && type.values.first?.number != 0)
        {
            kind = .int32
        }
        var output: [UInt8] = []
        output.append(Tag.Field.number, integer: field.number)
        let isRequired = field.label == .required && field.isRequired && !isProto3
        output.append(Tag.Field.label, integer: field.label == .repeated ? 3 : isRequired ? 2 : 1)
        output.append(Tag.Field.kind, integer: Int(kind.rawValue))
        if kind.hasFields || kind == .enum {
            output.append(Tag.Field.typeName, text: Self.path(field.type.full))
        }
        if !isProto3, field.label != .repeated, let value = defaultValue(of: field) {
            output.append(Tag.Field.defaultValue, text: value)
        }
        let canPack = field.label == .repeated && kind.isPackable && linked.file.effectiveEdition == nil
        output += encode(
            field.options.filter { canPack || !$0.isNamed("packed") }, Tag.Field.options, "Field")
        if isProto3 && field.label == .optional { output.append(Tag.Field.proto3Optional, integer: 1) }
        return output
    }

    /// Nil if it does not fit the field's type.
    private func defaultValue(of field: Field) -> String? {
        guard let value = field.options.value("default"), let text = value.text else { return nil }
        let integer = Literals.integer(text)
        switch field.kind {
        case .message, .group: return nil
        case .string: return text
        case .bytes: if case .string(let bytes) = value { return Literals.escape(bytes) } else { return text }
        case .bool: return Bool(text)?.description
        case .float, .double:
            guard let number = integer.flatMap({ $0 == 0 ? nil : Double($0) }) ?? Double(text) else {
                return nil
            }
            return number.description.hasSuffix(".0")
                ? String(number.description.dropLast(2)) : number.description
        case .int32, .sint32, .sfixed32: return integer.flatMap { Int32(exactly: $0) }?.description
        case .int64, .sint64, .sfixed64: return integer.flatMap { Int64(exactly: $0) }?.description
        case .uint32, .fixed32: return integer.flatMap { UInt32(exactly: $0) }?.description
        case .uint64, .fixed64: return integer.flatMap { UInt64(exactly: $0) }?.description
        case .enum:
            let names =
                enumValueNames[field.type.full]
                ?? Set(
                    symbols.enumeration(field.type.full)?.values.filter { !$0.isRedeclared }.map(\.name) ?? []
                )
            enumValueNames[field.type.full] = names
            return names.contains(text) ? Self.identifier(text) : nil
        }
    }

    /// The values of an enum share the scope of the enum itself.
    private func encode(_ type: EnumType, names: inout UniqueNames) -> [UInt8] {
        var values = type.values
        if values.isEmpty || (!type.isClosed && values[0].number != 0) {
            let zero = values.firstIndex { $0.number == 0 }.map { values.remove(at: $0) }
            values.insert(zero ?? .init(name: type.name + "_UNSPECIFIED", number: 0, options: []), at: 0)
        }
        var output: [UInt8] = []
        for value in values {
            var bytes = name(value.name, &names)
            bytes.append(Tag.EnumValue.number, integer: value.number)
            output.append(
                Tag.Enum.values, bytes: bytes + encode(value.options, Tag.EnumValue.options, "EnumValue"))
        }
        var declared = type.options.filter { !$0.isNamed("allow_alias") }
        if Set(values.map(\.number)).count < values.count { declared.append(Option(flag: "allow_alias")) }
        output += encode(declared, Tag.Enum.options, "Enum")
        for range in encode(type.reserved.flatMap(\.ranges), isEnum: true) {
            output.append(Tag.Enum.reservedRanges, bytes: range)
        }
        for name in type.reserved.flatMap(\.names) { output.append(Tag.Enum.reservedNames, text: name) }
        if let visibility = type.visibility { output.append(Tag.Enum.visibility, integer: visibility.number) }
        return output
    }

    private func encode(_ service: Service) -> [UInt8] {
        var names = UniqueNames()
        var output: [UInt8] = []
        for method in service.methods
        where symbols.message(method.input.full) != nil && symbols.message(method.output.full) != nil {
            var bytes = name(method.name, &names)
            bytes.append(Tag.Method.input, text: Self.path(method.input.full))
            bytes.append(Tag.Method.output, text: Self.path(method.output.full))
            bytes += encode(method.options, Tag.Method.options, "Method")
            if method.streamsInput { bytes.append(Tag.Method.streamsInput, integer: 1) }
            if method.streamsOutput { bytes.append(Tag.Method.streamsOutput, integer: 1) }
            output.append(Tag.Service.methods, bytes: bytes)
        }
        return output + encode(service.options, Tag.Service.options, "Service")
    }

    /// The end is exclusive for messages, but inclusive for enums.
    private func encode(_ ranges: [NumberRange], isEnum: Bool) -> [[UInt8]] {
        ranges.filter { $0.first <= $0.last && (isEnum || ($0.first > 0 && $0.last < Int32.max)) }.map {
            range in
            var bytes: [UInt8] = []
            bytes.append(Tag.Range.start, integer: range.first)
            bytes.append(Tag.Range.end, integer: range.last + (isEnum ? 0 : 1))
            return bytes
        }
    }

    private func encode(_ declared: [Option], _ tag: Int, _ owner: String) -> [UInt8] {
        let bytes = options.encode(declared, of: owner)
        var output: [UInt8] = []
        if !bytes.isEmpty { output.append(tag, bytes: bytes) }
        return output
    }

    private func name(_ name: String, _ names: inout UniqueNames) -> [UInt8] {
        var output: [UInt8] = []
        output.append(Tag.name, text: names.claim(Self.identifier(name)))
        return output
    }

    private static func identifier(_ name: String) -> String {
        let valid = String(decoding: name.utf8.map { $0.isWordPart ? $0 : UInt8(ascii: "_") }, as: UTF8.self)
        return valid.isIdentifier ? valid : "_" + valid
    }

    private static func path(_ name: String) -> String {
        (name.hasPrefix(".") ? "." : "")
            + name.split(separator: ".").map { identifier(String($0)) }.joined(separator: ".")
    }
}
