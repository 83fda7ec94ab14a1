/// The modules that hold generated files. Their directories are siblings.
package enum MessageModule: String, CaseIterable, Sendable {
    case used = "Messages"
    case unused = "UnusedMessages"

    /// The file in `Schemas/` that lists the messages of `unused`, one per line.
    package static let listFile: String = "unused.txt"

    /// Selects this module's files. The catalog refers to every message, so it goes with the unused ones.
    package func select(from files: [GeneratedFile], unusedList: String) throws(SchemaError)
        -> [GeneratedFile]
    {
        var unusedNames: Set<String> = ["MessageCatalog.swift"]
        let lines = unusedList.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, line) in lines.enumerated() where !line.isEmpty && !line.hasPrefix("#") {
            let name = "\(line).swift"
            guard files.contains(where: { $0.name == name }) else {
                throw SchemaError(
                    file: Self.listFile, line: index + 1, message: "no schema generates \(name)")
            }
            unusedNames.insert(name)
        }
        return files.filter { unusedNames.contains($0.name) == (self == .unused) }
    }
}
