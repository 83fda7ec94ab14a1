import SchemaModel
import Vocabulary

/// Prints a file in Confluent's layout. Messages always keep their order, since payloads refer to them by position.
final class FilePrinter {
    enum Style { case asWritten, normalized, withoutExtensions }

    private let output: TextWriter = TextWriter()
    private let style: Style
    private let normalizer: OptionNormalizer
    /// False for the grammar that Confluent's clients parse. See `Edition.comment`.
    private let statesEdition: Bool
    private var scope: String
    /// The types of the current scope that a map or group field prints, by short name.
    private var inlineTypes: [Substring: MessageType] = [:]

    private var normalizes: Bool { style == .normalized }

    static func text(of file: ProtoFile, symbols: SymbolTable, style: Style) throws(InvalidSchema) -> String {
        let printer = FilePrinter(symbols: symbols, style: style, file: file)
        printer.print(file)
        guard !printer.output.isFull else {
            throw InvalidSchema("The formatted schema is larger than \(SchemaLimits.resolvedBytes) bytes.")
        }
        return printer.output.text
    }

    private init(symbols: SymbolTable, style: Style, file: ProtoFile) {
        (self.style, scope, statesEdition) = (style, file.scope, file.statesEdition && style != .normalized)
        normalizer = OptionNormalizer(symbols: symbols, mergesFeatures: file.edition != nil)
    }

    private func print(_ file: ProtoFile) {
        if let edition = file.edition {
            output.write(statesEdition ? "edition = \"\(edition.rawValue)\";\n" : edition.comment)
        }
        if let syntax = file.syntax, !normalizes || syntax == "proto3" {
            output.write("syntax = \"\(syntax)\";\n")
        }
        if !file.package.isEmpty { output.write("package \(file.package);\n") }
        if !file.imports.isEmpty { output.write("\n") }
        for kind in ProtoFile.Import.Kind.allCases {
            let names = file.imports.filter {
                ($0.kind == .option && !statesEdition ? .plain : $0.kind) == kind
            }.map(\.name.exact)
            for name in normalizes ? Set(names).sorted() : names {
                output.write("\(kind.rawValue) \(TextWriter.quoted(Array(name.text.utf8)));\n")
            }
        }
        if !styled(file.options).isEmpty { output.write("\n") }
        for option in styled(file.options) { output.statement(option) }
        let messages = separateInlineTypes(file.members, fields: [])
        if !messages.isEmpty || !file.members.enums.isEmpty { output.write("\n") }
        for message in messages { print(message) }
        for type in file.members.enums { print(type) }
        let blocks = extendBlocks(file.members)
        if !blocks.isEmpty { output.write("\n") }
        for block in blocks { print(extensions: block) }
        if !file.services.isEmpty { output.write("\n") }
        for service in file.services { print(service) }
    }

    private func print(_ message: MessageType) {
        output.write(prefix(message.visibility) + "message \(message.name)")
        printBody(message)
    }

    private func printBody(_ message: MessageType) {
        let outer = (scope, inlineTypes)
        defer { (scope, inlineTypes) = outer }
        scope = message.fullName
        let nested = separateInlineTypes(message.members, fields: message.fields)
        let fields = ordered(message.fields.filter { $0.oneof == nil })
        let oneofFields = message.oneofFields.map(ordered)
        var oneofs = oneofFields.indices.filter { !oneofFields[$0].isEmpty }
        if normalizes { oneofs.sort { oneofFields[$0][0].number < oneofFields[$1][0].number } }

        output.write(" {")
        section(styled(message.reserved)) { print($0, keyword: "reserved", max: Field.numberMax) }
        section(styled(message.options), output.statement)
        section(fields.filter { $0.kind != .group }, print)
        section(oneofs) { print(message.oneofs[$0], fields: oneofFields[$0]) }
        section(fields.filter { $0.kind == .group }, print)
        if style != .withoutExtensions {
            section(styled(message.extensionRanges)) {
                print($0, keyword: "extensions", max: Field.numberMax)
            }
        }
        section(extendBlocks(message.members), print(extensions:))
        if !nested.isEmpty || !message.members.enums.isEmpty { output.write("\n") }
        output.indented {
            for type in nested { print(type) }
            for type in message.members.enums { print(type) }
        }
        output.write("}\n")
    }

    private func print(_ oneof: MessageType.Oneof, fields: [Field]) {
        output.write("oneof \(oneof.name) {")
        section(styled(oneof.options), output.statement)
        section(fields.filter { $0.kind != .group }, print)
        section(fields.filter { $0.kind == .group }, print)
        output.write("}\n")
    }

    private func print(_ field: Field) {
        let label = field.label.map { statesEdition && $0 == .optional ? "" : $0.rawValue + " " } ?? ""
        let options = styled(field.options.filter { !normalizes || !Self.isDefaultJSONName($0, of: field) })
        let inline =
            inlineTypes.isEmpty
            ? nil
            : inlineTypes[field.type.written[...]]
                ?? field.type.full.split(separator: ".").last.flatMap { inlineTypes[$0] }
        if let inline, field.kind == .group {
            // A malformed descriptor can use one type for many groups.
            inlineTypes[inline.name[...]] = nil
            output.write("\(label)group \(inline.name) = \(field.number)")
            output.write(bracketed: options)
            return printBody(inline)
        }
        if let inline, !field.mapFields.isEmpty || !inline.isImplicit, inline.fullName == field.type.full {
            output.write("map<\(inline.fields.map(typeName).joined(separator: ", "))>")
        } else {
            output.write(label + typeName(field))
        }
        output.write(" \(field.name) = \(field.number)")
        finishStatement(options)
    }

    private func print(extensions: [Field]) {
        output.write("extend \(name(extensions[0].extendee)) {")
        section(ordered(extensions), print)
        output.write("}\n")
    }

    private func print(_ type: EnumType) {
        output.write(prefix(type.visibility) + "enum \(type.name) {\n")
        output.indented {
            for statement in styled(type.reserved) {
                print(statement, keyword: "reserved", max: Int(Int32.max))
            }
            for option in styled(type.options) { output.statement(option) }
            let values = normalizes ? type.values.sorted { Self.precedes($0, $1, in: type) } : type.values
            for value in values {
                output.write("\(value.name) = \(value.number)")
                finishStatement(styled(value.options))
            }
        }
        output.write("}\n")
    }

    private func print(_ service: Service) {
        output.write("service \(service.name) {")
        section(styled(service.options), output.statement)
        section(service.methods) { method in
            output.write("rpc \(method.name) (\(method.streamsInput ? "stream " : "")\(name(method.input)))")
            output.write(" returns (\(method.streamsOutput ? "stream " : "")\(name(method.output)))")
            let options = styled(method.options)
            if !options.isEmpty {
                output.write(" {")
                section(options, output.statement)
                output.write("}")
            }
            output.write(";\n")
        }
        output.write("}\n")
    }

    private func print(_ statement: RangeStatement, keyword: String, max: Int) {
        let ranges = statement.ranges.map {
            $0.first == $0.last && !$0.isSpelledOut
                ? "\($0.first)" : "\($0.first) to \($0.last == max ? "max" : String($0.last))"
        }
        let names = statement.names.map {
            statesEdition && $0.isIdentifier ? $0 : TextWriter.quoted(Array($0.utf8))
        }
        output.write("\(keyword) \((ranges + names).joined(separator: ", "))")
        finishStatement(styled(statement.options))
    }

    private func prefix(_ visibility: Visibility?) -> String {
        visibility.map { statesEdition ? $0.rawValue + " " : "" } ?? ""
    }

    private func finishStatement(_ options: [Option]) {
        output.write(bracketed: options)
        output.write(";\n")
    }

    /// The newline ends the line of the opening brace, or else leaves a blank line.
    private func section<Item>(_ items: [Item], _ print: (Item) -> Void) {
        guard !items.isEmpty else { return }
        output.write("\n")
        output.indented { for item in items { print(item) } }
    }

    /// Sets `inlineTypes`, and returns the other messages.
    private func separateInlineTypes(_ members: Members, fields: [Field]) -> [MessageType] {
        inlineTypes = [:]
        // A written entry type becomes a `map` only if that declares the same type again.
        var used: Set<String> = []
        if normalizes && members.messages.contains(where: \.isMapEntry) {
            for (type, users) in grouped(fields.map { ($0.type.full, $0) })
            where users.count == 1 && users[0].label == .repeated
                && type == "\(scope).\(users[0].mapEntryName)"
            {
                used.insert(type)
            }
        }
        return members.messages.filter { message in
            guard message.isImplicit || (message.isMapEntry && used.contains(message.fullName)) else {
                return true
            }
            inlineTypes[message.name[...]] = message
            return false
        }
    }

    private func extendBlocks(_ members: Members) -> [[Field]] {
        guard style != .withoutExtensions else { return [] }
        var block = 0
        let keyed = members.extensions.map { field in
            if field.startsExtendBlock && !normalizes { block += 1 }
            return (key: "\(block) \(field.extendee.full)", value: field)
        }
        return grouped(keyed).map(\.values)
    }

    private func styled(_ options: [Option]) -> [Option] {
        switch style {
        case .asWritten: options
        case .normalized: normalizer.normalize(options, scope: scope)
        case .withoutExtensions:
            options.filter { !$0.path[0].isExtension || $0.path[0].name.hasPrefix("confluent.") }
        }
    }

    private func styled(_ statements: [RangeStatement]) -> [RangeStatement] {
        guard normalizes else { return statements }
        let ranges = statements.flatMap { statement in
            statement.ranges.map {
                RangeStatement(
                    ranges: [NumberRange(first: $0.first, last: $0.last)], options: statement.options)
            }
        }
        let names = statements.flatMap(\.names).map(\.exact).sorted().map { RangeStatement(names: [$0.text]) }
        return ranges.sorted { $0.ranges[0].first < $1.ranges[0].first } + names
    }

    private func ordered(_ fields: [Field]) -> [Field] {
        normalizes ? fields.sorted { $0.number < $1.number } : fields
    }
    private func name(_ type: TypeName) -> String { normalizes ? type.full : type.written }
    private func typeName(_ field: Field) -> String {
        field.type.written.isEmpty ? field.kind.keyword : name(field.type)
    }

    /// A leading zero stays before negative values, because proto3 and maps require it to be first.
    private static func precedes(_ a: EnumType.Value, _ b: EnumType.Value, in type: EnumType) -> Bool {
        if type.values[0].number == 0 && (a.number == 0) != (b.number == 0) { return a.number == 0 }
        return (a.number, a.name) < (b.number, b.name)
    }

    /// Some code generators put the default JSON name of every field into the descriptor.
    private static func isDefaultJSONName(_ option: Option, of field: Field) -> Bool {
        guard option.path[0].name == "json_name", case .string(let name) = option.value else { return false }
        return field.name.camelCased.utf8.elementsEqual(name)
    }
}
