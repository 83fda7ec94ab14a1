import Vocabulary

/// A file with its type names resolved. It is immutable, so all schemas that import it share it.
final class LinkedFile: Sendable {
    /// What linking asked the loader for. The same text with the same results links to the same file.
    struct Inputs {
        /// The files that were requested by name, including missing ones.
        var names: [String] = []
        var searchedReferences: Bool = false
        var results: [LinkedFile] = []

        func haveResults(_ files: [LinkedFile]) -> Bool { results.elementsEqual(files, by: ===) }
    }

    let name: String
    let file: ProtoFile
    let symbols: FileSymbols
    let inputs: Inputs
    /// The imports that exist, and the other files that its types come from.
    let dependencies: [LinkedFile]
    let reexported: [LinkedFile]
    /// Without its dependencies.
    let footprint: Int

    /// - Parameter name: Nil for a schema's own file.
    init(name: String?, file: ProtoFile, inputs: Inputs, dependencies: [LinkedFile]) {
        (self.name, self.file, self.inputs, self.dependencies) = (name ?? "", file, inputs, dependencies)
        symbols = FileSymbols(file, importName: name)
        let names = Set(file.imports.filter { $0.kind == .reexported }.map(\.name.exact))
        reexported = dependencies.filter { names.contains($0.name.exact) }
        footprint = 768 + Footprint.of(file) + 32 * (inputs.names.count + inputs.results.count)
    }

    /// A file that only re-exports another one stands for that file's messages.
    var indexed: [DeclaredMessage] {
        file.members.messages.isEmpty && file.members.enums.isEmpty && reexported.count == 1
            ? reexported[0].indexed : symbols.indexed
    }

    /// The files and all that they lead to, each once, nearest first.
    static func closure(of files: [LinkedFile], following next: (LinkedFile) -> [LinkedFile] = \.dependencies)
        -> [LinkedFile]
    {
        var seen: Set<ObjectIdentifier> = []
        var all = files.filter { seen.insert(ObjectIdentifier($0)).inserted }
        var index = 0
        while index < all.count {
            all += next(all[index]).filter { seen.insert(ObjectIdentifier($0)).inserted }
            index += 1
        }
        return all
    }
}
