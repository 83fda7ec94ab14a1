import SchemaModel
import Vocabulary

/// Reads a client's FileDescriptorProto.
final class DescriptorReader {
    private let root: RawMessage
    private let decoder: OptionDecoder?
    private let syntax: String

    /// Without a decoder, it leaves out the options.
    init(_ descriptor: RawMessage, decoder: OptionDecoder? = nil) {
        (root, self.decoder, syntax) = (descriptor, decoder, descriptor.text(Tag.File.syntax))
    }

    func read() throws(InvalidSchema) -> ProtoFile {
        var file = ProtoFile(package: try dottedName(root, Tag.File.package))
        if syntax == "proto2" || syntax == "proto3" {
            file.syntax = syntax
        } else if !syntax.isEmpty {
            file.edition = Edition.allCases.first { $0.number == root.integer(Tag.File.edition) }
            guard syntax == "editions", file.edition != nil else { throw InvalidSchema(Edition.unsupported) }
        }
        let reexported = Set(root.integers(Tag.File.publicImports))
        let weak = Set(root.integers(Tag.File.weakImports))
        file.imports = root.all(Tag.File.imports).enumerated().map {
            ProtoFile.Import(
                name: $1.text,
                kind: reexported.contains($0) ? .reexported : weak.contains($0) ? .weak : .plain)
        }
        file.imports += root.all(Tag.File.optionImports).map {
            ProtoFile.Import(name: $0.text, kind: .option)
        }
        file.options = try options(root, Tag.File.options, "File")
        for element in root.messages(Tag.File.services) { file.services.append(try service(element)) }
        file.members = try members(root, Tag.File.members, scope: file.scope, fields: [])
        return file
    }

    private func members(_ parent: RawMessage, _ tags: Tag.Members, scope: String, fields: [Field])
        throws(InvalidSchema) -> Members
    {
        var members = Members()
        for element in parent.messages(tags.extensions) {
            var field = try field(element, oneofCount: 0)
            field.extendee = TypeName(try dottedName(element, Tag.Field.extendee))
            members.extensions.append(field)
        }
        for element in parent.messages(tags.enums) {
            members.enums.append(try enumType(element, scope: scope))
        }
        let groups = Set((fields + members.extensions).filter { $0.kind == .group }.map(\.type.written))
        for element in parent.messages(tags.messages) {
            var message = try message(element, scope: scope)
            if groups.contains(message.name) || groups.contains(message.fullName) {
                message.isImplicit = true
            }
            members.messages.append(message)
        }
        return members
    }

    private func message(_ element: RawMessage, scope: String) throws(InvalidSchema) -> MessageType {
        let name = try name(element)
        var message = MessageType(name: name, fullName: "\(scope).\(name)")
        try ProtoFile.checkLength(of: message.fullName, at: nil)
        message.options = try options(element, Tag.Message.options, "Message")
        for oneof in element.messages(Tag.Message.oneofs) {
            message.oneofs.append(
                try .init(name: self.name(oneof), options: options(oneof, Tag.Oneof.options, "Oneof")))
        }
        for child in element.messages(Tag.Message.fields) {
            message.fields.append(try field(child, oneofCount: message.oneofs.count))
        }
        message.reserved = try reserved(
            element, Tag.Message.reservedRanges, Tag.Message.reservedNames, endOffset: -1)
        message.extensionRanges = try ranges(element, Tag.Message.extensionRanges, endOffset: -1)
        message.members = try members(
            element, Tag.Message.members, scope: message.fullName, fields: message.fields)
        return message
    }

    private func field(_ element: RawMessage, oneofCount: Int) throws(InvalidSchema) -> Field {
        var kind = FieldKind(rawValue: UInt8(clamping: element.integer(Tag.Field.kind))) ?? .message
        if kind == .group && syntax == "editions" { kind = .message }
        var field = Field(name: try name(element), number: element.integer(Tag.Field.number), kind: kind)
        field.type = TypeName(try dottedName(element, Tag.Field.typeName))
        if element.integer(Tag.Field.proto3Optional) != 0 {
            field.label = .optional
        } else if let oneof = element[Tag.Field.oneof]?.int32 {
            guard 0..<oneofCount ~= oneof else {
                throw InvalidSchema("\(field.name): The oneof does not exist.")
            }
            field.oneof = oneof
        } else {
            let label = element.integer(Tag.Field.label)
            field.label =
                label == 3 ? .repeated : label == 2 ? .required : syntax == "proto3" ? nil : .optional
        }
        field.options = try options(element, Tag.Field.options, "Field")
        if let entry = element[Tag.Field.defaultValue] {
            let value = try defaultValue(entry, kind: kind)
            field.options.append(Option(path: [.init(name: "default")], value: value))
        }
        if let entry = element[Tag.Field.jsonName] {
            field.options.append(Option(path: [.init(name: "json_name")], value: .string(Array(entry.bytes))))
        }
        return field
    }

    private func defaultValue(_ entry: RawMessage.Entry, kind: FieldKind) throws(InvalidSchema)
        -> Option.Value
    {
        if kind == .string { return .string(Array(entry.bytes)) }
        if kind == .bytes { return .string(Literals.unescape(ArraySlice(entry.text.utf8))) }
        return .word(try word(entry.text, symbols: ".+-"))
    }

    private func enumType(_ element: RawMessage, scope: String) throws(InvalidSchema) -> EnumType {
        let name = try name(element)
        var type = EnumType(name: name, fullName: "\(scope).\(name)")
        try ProtoFile.checkLength(of: type.fullName, at: nil)
        type.options = try options(element, Tag.Enum.options, "Enum")
        for value in element.messages(Tag.Enum.values) {
            let options = try options(value, Tag.EnumValue.options, "EnumValue")
            type.values.append(
                .init(
                    name: try self.name(value), number: value.integer(Tag.EnumValue.number),
                    options: options))
        }
        type.reserved = try reserved(element, Tag.Enum.reservedRanges, Tag.Enum.reservedNames, endOffset: 0)
        return type
    }

    private func service(_ element: RawMessage) throws(InvalidSchema) -> Service {
        var service = try Service(
            name: name(element), options: options(element, Tag.Service.options, "Service"))
        for method in element.messages(Tag.Service.methods) {
            service.methods.append(
                try Service.Method(
                    name: name(method), input: TypeName(dottedName(method, Tag.Method.input)),
                    output: TypeName(dottedName(method, Tag.Method.output)),
                    streamsInput: method.integer(Tag.Method.streamsInput) != 0,
                    streamsOutput: method.integer(Tag.Method.streamsOutput) != 0,
                    options: options(method, Tag.Method.options, "Method")))
        }
        return service
    }

    private func reserved(_ parent: RawMessage, _ rangeTag: Int, _ nameTag: Int, endOffset: Int)
        throws(InvalidSchema) -> [RangeStatement]
    {
        try ranges(parent, rangeTag, endOffset: endOffset)
            + parent.all(nameTag).map { RangeStatement(names: [$0.text]) }
    }

    /// `endOffset` turns the stored end into the last number: it is exclusive for messages, but inclusive for enums.
    private func ranges(_ parent: RawMessage, _ tag: Int, endOffset: Int) throws(InvalidSchema)
        -> [RangeStatement]
    {
        var statements: [RangeStatement] = []
        for element in parent.messages(tag) {
            let range = NumberRange(
                first: element.integer(Tag.Range.start), last: element.integer(Tag.Range.end) + endOffset)
            statements.append(
                RangeStatement(
                    ranges: [range], options: try options(element, Tag.Range.options, "ExtensionRange")))
        }
        return statements
    }

    private func options(_ element: RawMessage, _ tag: Int, _ owner: String) throws(InvalidSchema) -> [Option]
    {
        guard let decoder, element[tag] != nil else { return [] }
        return try decoder.options(element.message(tag), type: ".google.protobuf.\(owner)Options")
    }

    private func name(_ element: RawMessage) throws(InvalidSchema) -> String {
        let name = element.text(Tag.name)
        guard !name.isEmpty else { throw InvalidSchema("A declaration in the descriptor has no name.") }
        return try word(name, symbols: "-")
    }

    private func dottedName(_ element: RawMessage, _ tag: Int) throws(InvalidSchema) -> String {
        try word(element.text(tag), symbols: ".-")
    }

    /// A client's descriptor is printed and parsed again, so a name must not contain syntax.
    private func word(_ text: String, symbols: String) throws(InvalidSchema) -> String {
        try ProtoFile.checkLength(of: text, at: nil)
        guard text.utf8.allSatisfy({ $0.isWordPart || symbols.utf8.contains($0) }) else {
            throw InvalidSchema("\(TextWriter.excerpt(text)) is not a valid name.")
        }
        return text
    }
}
