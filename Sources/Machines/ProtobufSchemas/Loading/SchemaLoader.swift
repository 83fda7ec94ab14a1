import SchemaModel
import Vocabulary

/// Parses and links a schema and the files that it imports.
struct SchemaLoader {
    struct LinkedFile {
        let file: ProtoFile
        let descriptor: [UInt8]
    }

    let pool: DescriptorPool = DescriptorPool()
    private(set) var symbols: SymbolTable = SymbolTable()
    private var references: [ExactText: String] = [:]
    private var loaded: [ExactText: ProtoFile] = [:]
    private var loading: Set<ExactText> = []
    private var hasNamedFailedImport: Bool = false

    init(imports: [SchemaImport]) {
        for imported in imports where BuiltInFiles.isReplaceable(imported.name) {
            references[imported.name] = imported.text
        }
    }

    mutating func loadSchema(_ text: String, isNew: Bool) throws(InvalidSchema) -> LinkedFile {
        // Confluent's clients also use this name.
        var name = "default"
        while references[name] != nil { name += "_" }
        return try link(try parse(text, isNew: isNew), name: name, origin: .schema)
    }

    /// A file that only re-exports another one stands for that file's messages.
    func indexedMembers(of file: ProtoFile) -> Members {
        let reexported = file.imports.filter { $0.kind == .reexported }
        guard file.members.messages.isEmpty, file.members.enums.isEmpty, reexported.count == 1,
            let target = loaded[reexported[0].name]
        else { return file.members }
        return indexedMembers(of: target)
    }

    /// A descriptor is printed and parsed, so that it behaves exactly like the text that is stored for it.
    private mutating func parse(_ text: String, isNew: Bool) throws(InvalidSchema) -> ParsedFile {
        let limit = isNew ? SchemaLimits.textBytes : SchemaLimits.resolvedBytes
        guard text.utf8.count <= limit else {
            throw InvalidSchema("The schema is larger than \(limit) bytes.")
        }
        guard !text.utf8.starts(with: "//".utf8), let bytes = Base64.decode(text) else {
            return try ParsedFile(text: text, isNew: isNew)
        }
        try BuiltInFiles.checkDescriptor(bytes)
        let descriptor = RawMessage(bytes[...])
        let outline = try DescriptorReader(descriptor).read()
        for imported in outline.imports { try load(imported.name) }
        var known = symbols
        if loaded[BuiltInFiles.descriptor] == nil,
            let standard = try BuiltInFiles.file(BuiltInFiles.descriptor)
        {
            known.add(standard.file, origin: .builtIn)
        }
        known.add(outline, origin: .schema)
        let file = try DescriptorReader(descriptor, decoder: OptionDecoder(symbols: known)).read()
        return try ParsedFile(
            text: FilePrinter.text(of: file, symbols: known, style: .asWritten), isNew: isNew)
    }

    /// Like Confluent, this ignores a missing import as long as no type comes from it.
    private mutating func load(_ name: String) throws(InvalidSchema) {
        guard loaded[name] == nil else { return }
        guard loading.count < SchemaLimits.references, loading.insert(name.exact).inserted else {
            throw InvalidSchema("The imports form a cycle or too long a chain.")
        }
        defer { loading.remove(name.exact) }
        do {
            if let text = references[name] {
                loaded[name] = try link(try parse(text, isNew: false), name: name, origin: .reference).file
            } else if let parsed = try BuiltInFiles.file(name) {
                loaded[name] = try link(parsed, name: name, origin: .builtIn).file
            }
        } catch {
            if hasNamedFailedImport { throw error }
            hasNamedFailedImport = true
            throw InvalidSchema("In import \(Self.quoted(name)): \(error.reason)")
        }
    }

    private mutating func link(_ parsed: ParsedFile, name: String, origin: SymbolTable.Origin)
        throws(InvalidSchema) -> LinkedFile
    {
        for imported in parsed.file.imports { try load(imported.name) }
        let implied = origin == .builtIn ? [] : impliedImports(of: parsed)
        for name in implied { try load(name) }
        let reexported = Set(parsed.file.imports.filter { $0.kind == .reexported }.map(\.name.exact))
        var seen: Set<ExactText> = []
        let imports = (parsed.file.imports.map(\.name) + implied)
            .filter { loaded[$0] != nil && seen.insert($0.exact).inserted }
            .map { ProtoFile.Import(name: $0, kind: reexported.contains($0.exact) ? .reexported : .plain) }
        let descriptor: [UInt8]
        do {
            descriptor = try pool.add(parsed.descriptor, name: name, imports: imports)
        } catch {
            guard let missing = parsed.file.imports.first(where: { loaded[$0.name] == nil }) else {
                throw error
            }
            throw InvalidSchema(
                "\(error.reason) Import \(Self.quoted(missing.name)) is not among the references.")
        }
        let file = parsed.resolved(by: RawMessage(descriptor[...]))
        symbols.add(file, origin: origin)
        return LinkedFile(file: file, descriptor: descriptor)
    }

    /// Confluent lets a file use built-in types and options without importing them.
    private func impliedImports(of parsed: ParsedFile) -> [String] {
        let messages = parsed.file.members.allMessages
        var names: Set<String> = parsed.usesMeta ? [".confluent.Meta"] : []
        func note(_ type: TypeName) {
            let name = type.written.drop { $0 == "." }
            if name.hasPrefix("google.") || name.hasPrefix("confluent.") { names.insert("." + name) }
        }
        for fields in [parsed.file.members.extensions]
            + messages.flatMap({ [$0.fields, $0.members.extensions] })
        {
            for field in fields {
                note(field.type)
                note(field.extendee)
            }
        }
        for method in parsed.file.services.flatMap(\.methods) {
            note(method.input)
            note(method.output)
        }
        names.subtract(messages.map(\.fullName) + parsed.file.members.enums.map(\.fullName))
        return names.sorted().compactMap { name in
            guard let file = BuiltInFiles.fileNamesByType[name] else { return nil }
            let isDeclared = symbols.messageIndexes[name] != nil || symbols.enums[name] != nil
            return isDeclared && loaded[file] == nil ? nil : file
        }
    }

    private static func quoted(_ name: String) -> String { TextWriter.quoted(Array(name.utf8.prefix(200))) }
}
