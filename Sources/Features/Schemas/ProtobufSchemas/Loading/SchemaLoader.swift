import SchemaModel
import Vocabulary

/// Parses and links a schema, and takes the files that it imports from the pool where it can.
final class SchemaLoader {
    private let pool: ImportPool
    private let isNew: Bool
    private let references: [SchemaImport]
    private var positions: [ExactText: Int] = [:]
    private var loaded: [ExactText: LinkedFile] = [:]
    private var loading: Set<ExactText> = []
    private var failures: [ExactText: String] = [:]
    /// Of the imports that the pool had no room for.
    private(set) var unsharedBytes: Int = 0

    init(imports: [SchemaImport], pool: ImportPool, isNew: Bool) {
        (self.pool, self.isNew) = (pool, isNew)
        references = imports.filter { BuiltInFiles.isReplaceable($0.name) }
        for (position, reference) in references.enumerated() { positions[reference.name] = position }
    }

    func loadSchema(_ text: String) throws(InvalidSchema) -> LinkedFile {
        let (linked, unresolved) = link(try parse(text, isNew: isNew), name: nil)
        guard isNew else { return linked }
        for file in LinkedFile.closure(of: [linked]) {
            for imported in file.file.imports {
                guard let failure = failures[imported.name] else { continue }
                let reason = "In import \(TextWriter.excerpt(imported.name)): \(failure)"
                throw file === linked ? imported.location.error(reason) : InvalidSchema(reason)
            }
        }
        guard let unresolved else { return linked }
        // Like Confluent, this ignores a missing import as long as no type comes from it.
        let hint = linked.file.imports.first { loaded[$0.name] == nil }.map {
            " Import \(TextWriter.excerpt($0.name)) is not among the references."
        }
        throw unresolved.location.error("\"\(unresolved.written)\" is not defined.\(hint ?? "")")
    }

    /// A descriptor is printed and parsed, so that it behaves exactly like the text that is stored for it.
    private func parse(_ text: String, isNew: Bool) throws(InvalidSchema) -> ProtoFile {
        let limit = isNew ? SchemaLimits.textBytes : SchemaLimits.resolvedBytes
        guard text.utf8.count <= limit else {
            throw InvalidSchema("The schema is larger than \(limit) bytes.")
        }
        guard !text.utf8.starts(with: "//".utf8), let bytes = Base64.decode(text) else {
            return try FileParser.parse(text, isNew: isNew)
        }
        try DescriptorFile.check(bytes)
        let descriptor = RawMessage(bytes[...])
        let outline = try DescriptorReader(descriptor).read()
        let imports = LinkedFile.closure(of: outline.imports.compactMap { load($0.name) })
        let declared =
            [FileSymbols(outline, importName: nil)]
            + imports.filter { $0.name != DescriptorFile.name || positions[$0.name] != nil }.map(\.symbols)
        let symbols = SymbolTable(declared + [DescriptorFile.symbols])
        let decoder = OptionDecoder(symbols: symbols, omitsLaterOptions: outline.edition == nil)
        let file = try DescriptorReader(descriptor, decoder: decoder).read()
        let printed = try FilePrinter.text(of: file, symbols: symbols, style: .asWritten)
        do { return try FileParser.parse(printed, isNew: isNew) } catch {
            throw InvalidSchema("In the text for this descriptor, \(error.reason)")
        }
    }

    /// Nil if the file is missing, or is among the `failures`.
    private func load(_ name: String) -> LinkedFile? {
        if let known = loaded[name] { return known }
        guard failures[name] == nil,
            let text = positions[name].map({ references[$0].text }) ?? BuiltInFiles.texts[name]
        else { return nil }
        guard loading.insert(name.exact).inserted else {
            failures[name] = "The imports form a cycle."
            return nil
        }
        defer { loading.remove(name.exact) }
        let key = ImportPool.Key(name: name.exact, text: text.exact)
        var file = pool.files(for: key).first { $0.inputs.haveResults(results(of: $0.inputs, for: name)) }
        if file == nil {
            do {
                let linked = link(try parse(text, isNew: false), name: name).file
                let shared = pool.share(linked, as: key)
                if shared == nil { unsharedBytes += linked.footprint }
                file = shared ?? linked
            } catch {
                failures[name] = error.reason
            }
        }
        loaded[name] = file
        return file
    }

    /// A reference can use only those before it.
    private func results(of inputs: LinkedFile.Inputs, for name: String?) -> [LinkedFile] {
        let count = inputs.searchedReferences ? name.map { positions[$0] ?? 0 } ?? references.count : 0
        let searched = references.prefix(count).map(\.name).filter { !loading.contains($0.exact) }
        var files: [LinkedFile] = []
        for name in inputs.names + searched { if let file = load(name) { files.append(file) } }
        return files
    }

    /// Confluent finds a type in any reference or built-in file, whether or not an import names that file.
    private func link(_ parsed: ProtoFile, name: String?) -> (file: LinkedFile, unresolved: TypeName?) {
        var inputs = LinkedFile.Inputs(
            names: parsed.imports.map(\.name) + (parsed.usesMeta ? [BuiltInFiles.meta] : []))
        inputs.results = results(of: inputs, for: name)
        let imports = inputs.results
        var others = LinkedFile.closure(of: imports)
        var linker = Linker(parsed, imports: imports, others: others)
        if !linker.unresolved.isEmpty {
            let builtIn = linker.unresolved.compactMap { type, scope in
                SymbolTable.search(type.written, from: scope) { BuiltInFiles.fileNamesByType[$0] }
            }
            inputs.names += Set(builtIn).sorted().filter { $0 != name }
            inputs.searchedReferences = builtIn.count < linker.unresolved.count
            inputs.results = results(of: inputs, for: name)
            others = LinkedFile.closure(of: others + inputs.results)
            linker = Linker(parsed, imports: imports, others: others)
        }
        var wanted = linker.unimported
        let sources = others.filter { file in
            let found = wanted.filter { file.symbols.byName[$0] != nil }
            wanted.subtract(found)
            return !found.isEmpty
        }
        let dependencies = LinkedFile.closure(of: imports + sources) { _ in [] }
        return (
            LinkedFile(name: name, file: linker.file, inputs: inputs, dependencies: dependencies),
            linker.unresolved.first?.type
        )
    }
}
