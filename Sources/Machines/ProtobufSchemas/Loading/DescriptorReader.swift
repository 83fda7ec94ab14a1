import SchemaModel
import Vocabulary

/// Reads a FileDescriptorProto, and refuses what would make libprotobuf's linker slow.
final class DescriptorReader {
    /// A part of the descriptor, with its path as in `SourceCodeInfo`.
    private struct Element {
        let raw: RawMessage
        let path: [Int]

        func children(_ tag: Int) -> some Sequence<Element> {
            raw.all(tag).enumerated().lazy.map { Element(raw: RawMessage($1.bytes), path: path + [tag, $0]) }
        }
    }

    private static let declarationsMax: Int = 30_000
    private static let nameBytesMax: Int = 512
    private static let namePartsMax: Int = 32
    /// The linker compares each range with every other range and field, and each option with every other option.
    private static let listMax: Int = 1000

    private let root: Element
    private let source: SourceTokens?
    private let decoder: OptionDecoder?
    private let isProto3: Bool
    /// A name is looked up in each enclosing scope, so a step is a byte of a scope's name.
    private var lookups: WorkBudget = WorkBudget(steps: 50_000_000)
    private var declarations: WorkBudget = WorkBudget(steps: declarationsMax)
    private var lookupCost: Int = 0
    private(set) var usesMeta: Bool = false

    /// Options come from `source` for parsed text, and from `decoder` for a client's descriptor.
    init(_ descriptor: RawMessage, source: SourceTokens? = nil, decoder: OptionDecoder? = nil) {
        root = Element(raw: descriptor, path: [])
        (self.source, self.decoder) = (source, decoder)
        isProto3 = descriptor.text(Tag.File.syntax) == "proto3"
    }

    func read() throws(InvalidSchema) -> ProtoFile {
        var file = ProtoFile(package: try dottedName(root, Tag.File.package))
        switch root.raw.text(Tag.File.syntax) {
        case "": break
        case "proto2", "proto3": file.syntax = root.raw.text(Tag.File.syntax)
        default:
            throw InvalidSchema("Protobuf editions are not supported. Use syntax \"proto2\" or \"proto3\".")
        }
        try enter(file.scope)
        let reexported = Set(root.raw.integers(Tag.File.publicImports))
        let weak = Set(root.raw.integers(Tag.File.weakImports))
        file.imports = root.raw.all(Tag.File.imports).enumerated().map {
            ProtoFile.Import(
                name: $1.text,
                kind: reexported.contains($0) ? .reexported : weak.contains($0) ? .weak : .plain)
        }
        file.options = try options(root, Tag.File.options, "File")
        for element in root.children(Tag.File.services) { file.services.append(try service(element)) }
        file.members = try members(root, Tag.File.members, scope: file.scope, fields: [])
        return file
    }

    private func members(_ parent: Element, _ tags: Tag.Members, scope: String, fields: [Field])
        throws(InvalidSchema) -> Members
    {
        var members = Members()
        for element in parent.children(tags.extensions) {
            var field = try field(element, oneofCount: 0)
            field.extendee = TypeName(try dottedName(element, Tag.Field.extendee))
            field.startsExtendBlock = source?.token(before: element.path) == "{"
            members.extensions.append(field)
        }
        for element in parent.children(tags.enums) {
            members.enums.append(try enumType(element, scope: scope))
        }
        let groups = Set((fields + members.extensions).filter { $0.kind == .group }.map(\.type.written))
        for element in parent.children(tags.messages) {
            var message = try message(element, scope: scope)
            if groups.contains(message.name) || groups.contains(message.fullName) {
                message.isImplicit = true
            }
            members.messages.append(message)
        }
        return members
    }

    private func message(_ element: Element, scope: String) throws(InvalidSchema) -> MessageType {
        let name = try name(element)
        var message = MessageType(name: name, fullName: "\(scope).\(name)")
        try enter(message.fullName)
        message.options = try options(element, Tag.Message.options, "Message")
        // The parser sets this only for a map field. A written option is still uninterpreted.
        message.isImplicit =
            source != nil && element.raw.message(Tag.Message.options)[Tag.Options.mapEntry] != nil
        for oneof in element.children(Tag.Message.oneofs) {
            message.oneofs.append(
                try .init(name: self.name(oneof), options: options(oneof, Tag.Oneof.options, "Oneof")))
        }
        for child in element.children(Tag.Message.fields) {
            message.fields.append(try field(child, oneofCount: message.oneofs.count))
        }
        message.reserved = try reserved(
            element, Tag.Message.reservedRanges, Tag.Message.reservedNames, endOffset: -1)
        message.extensionRanges = try ranges(element, Tag.Message.extensionRanges, endOffset: -1)
        try checkRanges(message.reserved + message.extensionRanges, of: name)
        message.members = try members(
            element, Tag.Message.members, scope: message.fullName, fields: message.fields)
        return message
    }

    private func field(_ element: Element, oneofCount: Int) throws(InvalidSchema) -> Field {
        let raw = element.raw
        let kind = FieldKind(rawValue: UInt8(clamping: raw.integer(Tag.Field.kind))) ?? .message
        var field = Field(name: try name(element), number: raw.integer(Tag.Field.number), kind: kind)
        field.type = TypeName(try dottedName(element, Tag.Field.typeName))
        if raw.integer(Tag.Field.proto3Optional) != 0 {
            field.label = .optional
        } else if let oneof = raw[Tag.Field.oneof]?.int32 {
            guard 0..<oneofCount ~= oneof else {
                throw InvalidSchema("\(field.name): The oneof does not exist.")
            }
            field.oneof = oneof
        } else {
            let label = raw.integer(Tag.Field.label)
            field.label = label == 3 ? .repeated : label == 2 ? .required : isProto3 ? nil : .optional
        }
        field.options = try options(element, Tag.Field.options, "Field")
        if let entry = raw[Tag.Field.defaultValue] {
            let value = try defaultValue(entry, kind: kind, path: element.path + [Tag.Field.defaultValue])
            field.options.append(Option(path: [.init(name: "default")], value: value))
        }
        if let entry = raw[Tag.Field.jsonName] {
            field.options.append(Option(path: [.init(name: "json_name")], value: .string(Array(entry.bytes))))
        }
        return field
    }

    private func defaultValue(_ entry: RawMessage.Entry, kind: FieldKind, path: [Int]) throws(InvalidSchema)
        -> Option.Value
    {
        if kind == .string { return .string(Array(entry.bytes)) }
        if kind == .bytes { return .string(try OptionParser.unescape("\"\(entry.text)\"")) }
        if var parser = source?.parser(at: path) { return try parser.scalar() }
        return .word(try word(entry.text, symbols: "_.+-"))
    }

    private func enumType(_ element: Element, scope: String) throws(InvalidSchema) -> EnumType {
        let name = try name(element)
        var type = EnumType(name: name, fullName: "\(scope).\(name)", isClosed: !isProto3)
        try enter(type.fullName)
        type.options = try options(element, Tag.Enum.options, "Enum")
        for value in element.children(Tag.Enum.values) {
            let options = try options(value, Tag.EnumValue.options, "EnumValue")
            type.values.append(
                .init(
                    name: try self.name(value), number: value.raw.integer(Tag.EnumValue.number),
                    options: options))
        }
        type.reserved = try reserved(element, Tag.Enum.reservedRanges, Tag.Enum.reservedNames, endOffset: 0)
        try checkRanges(type.reserved, of: name)
        return type
    }

    private func service(_ element: Element) throws(InvalidSchema) -> Service {
        var service = try Service(
            name: name(element), options: options(element, Tag.Service.options, "Service"))
        for method in element.children(Tag.Service.methods) {
            service.methods.append(
                try Service.Method(
                    name: name(method), input: TypeName(dottedName(method, Tag.Method.input)),
                    output: TypeName(dottedName(method, Tag.Method.output)),
                    streamsInput: method.raw.integer(Tag.Method.streamsInput) != 0,
                    streamsOutput: method.raw.integer(Tag.Method.streamsOutput) != 0,
                    options: options(method, Tag.Method.options, "Method")))
        }
        return service
    }

    private func reserved(_ parent: Element, _ rangeTag: Int, _ nameTag: Int, endOffset: Int)
        throws(InvalidSchema) -> [RangeStatement]
    {
        var statements = try ranges(parent, rangeTag, endOffset: endOffset)
        for (index, name) in parent.raw.all(nameTag).enumerated() {
            let path = parent.path + [nameTag, index]
            if index == 0 || source?.token(before: path) != "," {
                statements.append(RangeStatement(position: source?.start(of: path) ?? 0))
            }
            statements[statements.count - 1].names.append(name.text)
        }
        return source == nil ? statements : statements.sorted { $0.position < $1.position }
    }

    /// `endOffset` turns the stored end into the last number: it is exclusive for messages, but inclusive for enums.
    private func ranges(_ parent: Element, _ tag: Int, endOffset: Int) throws(InvalidSchema)
        -> [RangeStatement]
    {
        var statements: [RangeStatement] = []
        for element in parent.children(tag) {
            let (first, last) = (
                element.raw.integer(Tag.Range.start), element.raw.integer(Tag.Range.end) + endOffset
            )
            guard first <= last else { throw InvalidSchema("The range from \(first) ends before it starts.") }
            if statements.isEmpty || source?.token(before: element.path) != "," {
                let options = try options(element, Tag.Range.options, "ExtensionRange")
                statements.append(
                    RangeStatement(options: options, position: source?.start(of: element.path) ?? 0))
            }
            statements[statements.count - 1].ranges.append(first...last)
            if source?.secondToken(of: element.path) == "to" {
                statements[statements.count - 1].spelledOut.insert(first)
            }
        }
        return statements
    }

    private func checkRanges(_ statements: [RangeStatement], of name: String) throws(InvalidSchema) {
        let ranges = statements.flatMap(\.ranges).sorted { $0.lowerBound < $1.lowerBound }
        guard ranges.count <= Self.listMax else {
            throw InvalidSchema("\(name): There are more than \(Self.listMax) reserved and extension ranges.")
        }
        for (earlier, later) in zip(ranges, ranges.dropFirst()) where earlier.overlaps(later) {
            throw InvalidSchema("\(name): Number \(later.lowerBound) is in two reserved or extension ranges.")
        }
    }

    private func options(_ element: Element, _ tag: Int, _ owner: String) throws(InvalidSchema) -> [Option] {
        guard element.raw[tag] != nil else { return [] }
        let raw = element.raw.message(tag)
        guard let source else {
            return try decoder?.options(raw, type: ".google.protobuf.\(owner)Options") ?? []
        }
        var options: [Option] = []
        for index in raw.all(Tag.Options.uninterpreted).indices {
            guard index < Self.listMax else {
                throw InvalidSchema("A declaration has more than \(Self.listMax) options.")
            }
            guard var parser = source.parser(at: element.path + [tag, Tag.Options.uninterpreted, index])
            else { continue }
            let option = try parser.option()
            try spend(lookups: parser.nameCount)
            let name = option.path[0].name.drop { $0 == "." }
            if name.hasPrefix("confluent.") && name.hasSuffix("_meta") { usesMeta = true }
            options.append(option)
        }
        return options
    }

    private func enter(_ scope: String) throws(InvalidSchema) {
        let parts = scope.utf8.count { $0 == UInt8(ascii: ".") }
        guard scope.utf8.count <= Self.nameBytesMax + 1, parts <= Self.namePartsMax else {
            throw InvalidSchema(
                "A full name has more than \(Self.nameBytesMax) bytes or \(Self.namePartsMax) parts.")
        }
        lookupCost = parts * (scope.utf8.count + 64)
    }

    private func spend(lookups count: Int) throws(InvalidSchema) {
        guard lookups.spend(count * lookupCost) else {
            throw InvalidSchema(
                "The file has too many deeply nested declarations. Split it into several files.")
        }
    }

    private func name(_ element: Element) throws(InvalidSchema) -> String {
        let name = element.raw.text(Tag.name)
        guard !name.isEmpty else { throw InvalidSchema("A declaration in the descriptor has no name.") }
        guard declarations.spend() else {
            throw InvalidSchema(
                "The file has more than \(Self.declarationsMax) declarations. Split it into several files.")
        }
        try spend(lookups: 1)
        return try word(name, symbols: "_")
    }

    private func dottedName(_ element: Element, _ tag: Int) throws(InvalidSchema) -> String {
        try word(element.raw.text(tag), symbols: "_.")
    }

    /// A client's descriptor is printed and parsed again, so a name must not contain syntax.
    private func word(_ text: String, symbols: String) throws(InvalidSchema) -> String {
        guard text.utf8.count <= Self.nameBytesMax + 1,
            text.utf8.allSatisfy({ $0.isAlphanumeric || symbols.utf8.contains($0) })
        else {
            throw InvalidSchema(
                "\(TextWriter.quoted(Array(text.utf8.prefix(100)))) is too long or not a valid name.")
        }
        return text
    }
}
