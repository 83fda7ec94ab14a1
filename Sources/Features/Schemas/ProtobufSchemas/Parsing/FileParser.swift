import SchemaModel

/// Parses .proto text. It accepts the grammars of both protoc and Confluent's parser.
///
/// libprotobuf cannot do this job. Confluent checks only the syntax and that types exist, so its registries hold files
/// that every release of protoc refuses. Debian's libprotobuf also predates editions, and its descriptor pools cannot
/// share an import.
final class FileParser {
    private let tokens: TokenReader
    private let options: OptionParser
    private let isNew: Bool
    private var file: ProtoFile = ProtoFile()
    private var needsProto2: Bool = false
    /// A name is looked up in each enclosing scope, so a step is a byte of a scope's name.
    private var lookups: WorkBudget
    private var chargedOptionNames: Int = 0

    static func parse(_ text: String, isNew: Bool) throws(InvalidSchema) -> ProtoFile {
        let tokens = try Tokenizer.tokens(of: text)
        let parser = FileParser(TokenReader(tokens), isNew: isNew)
        parser.file.package = try package(in: TokenReader(tokens))
        try parser.readSyntax(commented: Edition.allCases.first { text.utf8.starts(with: $0.comment.utf8) })
        return try parser.readFile()
    }

    private init(_ tokens: TokenReader, isNew: Bool) {
        (self.tokens, self.isNew, options) = (tokens, isNew, OptionParser(tokens))
        lookups = WorkBudget(steps: isNew ? 100_000_000 : 800_000_000)
    }

    /// The package also applies to the declarations before it.
    private static func package(in tokens: TokenReader) throws(InvalidSchema) -> String {
        var (package, previous, depth) = ("", ";", 0)
        while tokens.peek().kind != .end {
            if depth == 0, previous == ";" || previous == "}", tokens.accept("package") {
                package = try tokens.name()
            }
            previous = tokens.take()
            depth += previous == "{" ? 1 : previous == "}" ? -1 : 0
        }
        return package
    }

    private func readSyntax(commented: Edition?) throws(InvalidSchema) {
        file.statesEdition = tokens.accept("edition")
        guard file.statesEdition || tokens.accept("syntax") else {
            file.edition = commented
            return
        }
        try tokens.expect("=")
        let location = tokens.location
        let name = try tokens.text()
        if file.statesEdition, let edition = Edition(rawValue: name) {
            file.edition = edition
        } else if !file.statesEdition && (name == "proto2" || name == "proto3") {
            file.syntax = name
        } else {
            throw location.error(Edition.unsupported)
        }
        try tokens.expect(";")
    }

    private func readFile() throws(InvalidSchema) -> ProtoFile {
        var members = Members()
        while tokens.peek().kind != .end {
            if let option = try options.statement() {
                file.options.append(option)
            } else if tokens.accept("package") {
                _ = try tokens.name()
                try tokens.expect(";")
            } else if tokens.accept("import") {
                let kind: ProtoFile.Import.Kind =
                    tokens.accept("public")
                    ? .reexported : tokens.accept("weak") ? .weak : tokens.accept("option") ? .option : .plain
                let location = tokens.location
                file.imports.append(.init(name: try tokens.text(), kind: kind, location: location))
                try tokens.expect(";")
            } else if tokens.accept("service") {
                let service = try service()
                file.services.append(service)
            } else if !tokens.accept(";"), try !readMember(into: &members, scope: file.scope, depth: 0) {
                throw tokens.expected("a declaration such as \"message\"")
            }
        }
        try chargeLookups(
            members.extensions.count + file.services.reduce(0) { $0 + $1.methods.count }, in: file.scope)
        var fields: [Field] = []
        members.declareMapEntries(of: &fields, in: file.scope)
        var names: Set<String> = []
        let types =
            members.declaredMessages.map { ($0.name, $0.location) }
            + members.enums.map { ($0.name, $0.location) }
        for (name, location) in types where isNew && !names.insert(name).inserted {
            throw location.error("\"\(name)\" is already defined.")
        }
        file.members = members
        file.usesMeta = options.usesMeta
        file.impliesEdition = options.usesFeatures && file.syntax == nil && !needsProto2
        return file
    }

    /// Returns false if the next statement is not a message, enum or `extend` block.
    private func readMember(into members: inout Members, scope: String, depth: Int) throws(InvalidSchema)
        -> Bool
    {
        var visibility: Visibility?
        if tokens.peek(1).text == "message" || tokens.peek(1).text == "enum", tokens.peek(2).text != "=" {
            visibility = tokens.accept("export") ? .export : tokens.accept("local") ? .local : nil
        }
        if tokens.accept(keyword: "message") {
            let location = tokens.location
            var message = try message(named: tokens.name(), at: location, scope: scope, depth: depth)
            message.visibility = visibility
            members.messages.append(message)
        } else if tokens.accept(keyword: "enum") {
            members.enums.append(try enumType(scope: scope, visibility: visibility))
        } else if !tokens.startsField, tokens.accept("extend") {
            let (extendee, start) = (try typeName(), members.extensions.count)
            try tokens.expect("{")
            while try tokens.continuesBlock() {
                var field = try field(members: &members, scope: scope, depth: depth)
                (field.extendee, field.startsExtendBlock) = (extendee, members.extensions.count == start)
                members.extensions.append(field)
            }
        } else {
            return false
        }
        return true
    }

    private func message(named name: String, at location: Location, scope outer: String, depth: Int)
        throws(InvalidSchema) -> MessageType
    {
        guard depth < SchemaLimits.depth else {
            throw location.error("The text is nested more than \(SchemaLimits.depth) levels deep.")
        }
        let scope = "\(outer).\(name)"
        try ProtoFile.checkLength(of: scope, at: location)
        try chargeLookups(1, in: outer)
        var message = MessageType(name: name, fullName: scope, location: location)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if let option = try options.statement() {
                message.options.append(option)
            } else if tokens.accept(keyword: "reserved") {
                message.reserved.append(try ranges(admitsNames: true))
            } else if tokens.accept(keyword: "extensions") {
                message.extensionRanges.append(try ranges(admitsNames: false))
            } else if tokens.accept(keyword: "oneof") {
                try readOneof(into: &message, depth: depth + 1)
            } else if try !readMember(into: &message.members, scope: scope, depth: depth + 1) {
                message.fields.append(try field(members: &message.members, scope: scope, depth: depth + 1))
            }
        }
        try chargeLookups(message.fields.count + message.members.extensions.count, in: scope)
        message.members.declareMapEntries(of: &message.fields, in: scope)
        message.isMessageSet = message.options.value("message_set_wire_format")?.text == "true"
        message.isMapEntry = message.options.value("map_entry")?.text == "true" && message.hasKeyAndValue
        let max = message.isMessageSet ? Int(Int32.max) - 1 : Field.numberMax
        message.reserved = message.reserved.map { $0.ending(at: max) }
        message.extensionRanges = message.extensionRanges.map { $0.ending(at: max) }
        return message
    }

    private func readOneof(into message: inout MessageType, depth: Int) throws(InvalidSchema) {
        let name = try tokens.name()
        var declared: [Option] = []
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if let option = try options.statement() {
                declared.append(option)
            } else {
                // Karapace stores a proto3 optional field with its label, inside its synthetic oneof.
                let location = tokens.location
                if tokens.peek(2).text != "=", tokens.accept(keyword: "optional"), isNew {
                    throw location.error("A field in a oneof cannot have a label.")
                }
                message.fields.append(
                    try field(
                        members: &message.members, scope: message.fullName, depth: depth,
                        oneof: message.oneofs.count))
            }
        }
        message.oneofs.append(.init(name: name, options: declared))
    }

    /// Adds the type of a group to `members`.
    private func field(members: inout Members, scope: String, depth: Int, oneof: Int? = nil)
        throws(InvalidSchema) -> Field
    {
        let location = tokens.location
        let mapFields = try mapFields()
        let label: Field.Label? = try !mapFields.isEmpty ? .repeated : oneof == nil ? label() : nil
        let type = mapFields.isEmpty ? try typeName() : TypeName("", at: location)
        let isGroup = type.written == "group"
        let name = try tokens.name("a field name")
        try tokens.expect("=")
        var field = Field(isGroup ? name.lowercased() : name, number: try tokens.integer(), type: type)
        (field.label, field.oneof, field.mapFields) = (label, oneof, mapFields)
        let all = try options.bracketed()
        field.options = all.filter { !$0.isNamed("default") && !$0.isNamed("json_name") }
        for name in ["default", "json_name"] { field.options += all.filter { $0.isNamed(name) }.suffix(1) }
        if isGroup || label == .required { needsProto2 = true }
        if isGroup {
            (field.kind, field.type) = (.group, TypeName(name, at: location))
            var body = try message(named: name, at: location, scope: scope, depth: depth)
            body.isImplicit = true
            members.messages.append(body)
        } else {
            try tokens.expect(";")
        }
        return field
    }

    private func label() throws(InvalidSchema) -> Field.Label? {
        let label = Field.Label(rawValue: tokens.peek().text)
        if isNew && label == .required && (file.isProto3 || file.statesEdition) {
            throw tokens.location.error("Only proto2 has the label \"required\".")
        }
        if isNew && label == nil && !file.isProto3 && !file.statesEdition {
            throw tokens.expected("\"required\", \"optional\" or \"repeated\"")
        }
        if label != nil { tokens.take() }
        return label ?? (file.isProto3 ? nil : .optional)
    }

    private func mapFields() throws(InvalidSchema) -> [Field] {
        guard tokens.peek(1).text == "<", tokens.accept("map") else { return [] }
        tokens.take()
        let key = Field("key", number: 1, type: try typeName())
        guard key.kind.isMapKey || !isNew else {
            throw key.type.location.error("A map's key must be an integer, a bool or a string.")
        }
        try tokens.expect(",")
        let value = Field("value", number: 2, type: try typeName())
        try tokens.expect(">")
        return [key, value]
    }

    private func enumType(scope: String, visibility: Visibility?) throws(InvalidSchema) -> EnumType {
        let location = tokens.location
        let name = try tokens.name()
        var type = EnumType(
            name: name, fullName: "\(scope).\(name)", location: location, visibility: visibility)
        try ProtoFile.checkLength(of: type.fullName, at: location)
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if let option = try options.statement() {
                type.options.append(option)
            } else if tokens.peek(1).text != "=" && tokens.accept("reserved") {
                type.reserved.append(try ranges(admitsNames: true).ending(at: Int(Int32.max)))
            } else {
                let name = try tokens.name()
                try tokens.expect("=")
                type.values.append(
                    try .init(name: name, number: tokens.integer(), options: options.bracketed()))
                try tokens.expect(";")
            }
        }
        return type
    }

    private func ranges(admitsNames: Bool) throws(InvalidSchema) -> RangeStatement {
        var statement = RangeStatement()
        repeat {
            let next = tokens.peek()
            if admitsNames && next.kind == .string {
                statement.names.append(try tokens.text())
            } else if admitsNames && file.statesEdition && next.text.isIdentifier {
                statement.names.append(tokens.take())
            } else {
                let first = try tokens.integer()
                let hasEnd = tokens.accept("to")
                let last = try !hasEnd ? first : tokens.accept("max") ? Int.max : tokens.integer()
                statement.ranges.append(
                    .init(first: first, last: last, isSpelledOut: hasEnd && next.text != "-"))
            }
        } while tokens.accept(",")
        let start = tokens.location
        if !admitsNames { statement.options = try options.bracketed() }
        // The descriptor and the normalized text repeat the options for each range.
        let copies = (statement.ranges.count - 1) * Footprint.of(statement.options)
        guard lookups.spend(copies) else {
            throw start.error("The statement has too many ranges and options.")
        }
        try tokens.expect(";")
        return statement
    }

    private func service() throws(InvalidSchema) -> Service {
        var service = Service(name: try tokens.name(), options: [])
        try tokens.expect("{")
        while try tokens.continuesBlock() {
            if let option = try options.statement() {
                service.options.append(option)
            } else {
                service.methods.append(try method())
            }
        }
        return service
    }

    private func method() throws(InvalidSchema) -> Service.Method {
        func argument() throws(InvalidSchema) -> (streams: Bool, type: TypeName) {
            try tokens.expect("(")
            // protoc reads `stream.v1.M` as a stream of `.v1.M`, and Confluent as a name.
            let isPackage = file.package.split(separator: ".").contains("stream")
            let streams = isPackage ? tokens.accept(keyword: "stream") : tokens.accept("stream")
            let argument = (streams, try typeName())
            try tokens.expect(")")
            return argument
        }
        try tokens.expect("rpc")
        let (name, input) = try (tokens.name(), argument())
        try tokens.expect("returns")
        let output = try argument()
        var declared: [Option] = []
        if tokens.accept("{") {
            while try tokens.continuesBlock() {
                guard let option = try options.statement() else { throw tokens.expected("an option") }
                declared.append(option)
            }
        } else {
            try tokens.expect(";")
        }
        return Service.Method(
            name: name, input: input.type, output: output.type, streamsInput: input.streams,
            streamsOutput: output.streams, options: declared)
    }

    private func typeName() throws(InvalidSchema) -> TypeName {
        let location = tokens.location
        return TypeName(try tokens.name("a type"), at: location)
    }

    /// Also charges the option names that were read since the last call.
    private func chargeLookups(_ count: Int, in scope: String) throws(InvalidSchema) {
        let cost = scope.utf8.count { $0 == UInt8(ascii: ".") } * (scope.utf8.count + 64)
        guard lookups.spend((count + options.nameCount - chargedOptionNames) * cost) else {
            throw tokens.location.error(
                "The file has too many deeply nested declarations. Split it into several files.")
        }
        chargedOptionNames = options.nameCount
    }
}
