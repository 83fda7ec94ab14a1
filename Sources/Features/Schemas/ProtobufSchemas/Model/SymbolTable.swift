/// Looks up full names in several files, for the duration of one operation. The first file that has a name wins.
final class SymbolTable {
    private let files: [FileSymbols]
    private let extendingFiles: [FileSymbols]
    /// Merging the files costs as much as this many misses. A small schema with large imports never gets there.
    private var missesLeft: Int
    private var merged: [String: [FileSymbols.Symbol]]?

    init(_ files: [FileSymbols]) {
        self.files = files
        extendingFiles = files.filter { !$0.extensionsByExtendee.isEmpty }
        missesLeft = files.reduce(0) { $0 + 2 * $1.byName.count }
    }

    func message(_ fullName: String) -> DeclaredMessage? {
        for case .message(let message) in symbols(fullName) { return message }
        return nil
    }

    func enumeration(_ fullName: String) -> EnumType? {
        for case .enumeration(let type) in symbols(fullName) { return type }
        return nil
    }

    func extensionField(_ fullName: String) -> Field? {
        for case .extensionField(let field) in symbols(fullName) { return field }
        return nil
    }

    func isAmbiguous(_ fullName: String) -> Bool { symbols(fullName).count > 1 }

    func type(_ fullName: String) -> (fullName: String, kind: FieldKind)? {
        switch symbols(fullName).first {
        case .message(let message): (message.type.fullName, .message)
        case .enumeration(let type): (type.fullName, .enum)
        default: nil
        }
    }

    func extensions(of fullName: String) -> [FileSymbols.Extension] {
        extendingFiles.flatMap { $0.extensionsByExtendee[fullName] ?? [] }
    }

    /// A message's fields, then its extensions, with their keys in the text format: `name` or `[full.name]`.
    func fields(of fullName: String) -> [(key: String, field: Field)] {
        (message(fullName)?.type.fields ?? []).map { ($0.name, $0) }
            + extensions(of: fullName).map { ($0.key, $0.field) }
    }

    /// Returns the full name.
    func findExtension(_ name: String, from scope: String) -> String? {
        guard !extendingFiles.isEmpty else { return nil }
        return Self.search(name, from: scope) { extensionField($0) == nil ? nil : $0 }
    }

    /// Tries the full names that `name` can stand for, from the innermost scope outwards.
    static func search<Found>(_ name: String, from scope: String, _ find: (String) -> Found?) -> Found? {
        if name.hasPrefix(".") { return find(name) }
        var scope = scope[...]
        while true {
            if let found = find("\(scope).\(name)") { return found }
            guard let dot = scope.utf8.lastIndex(of: UInt8(ascii: ".")) else { return nil }
            scope = scope[..<dot]
        }
    }

    private func symbols(_ fullName: String) -> [FileSymbols.Symbol] {
        guard !fullName.isEmpty else { return [] }
        if missesLeft < 0 && merged == nil {
            merged = files.reduce(into: [:]) { $0.merge($1.byName) { first, _ in first } }
        }
        if let merged { return merged[fullName] ?? [] }
        for file in files {
            if let found = file.byName[fullName] { return found }
            missesLeft -= 1
        }
        return []
    }
}
