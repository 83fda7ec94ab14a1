/// The declarations of a schema and its imports, by full name.
struct SymbolTable {
    enum Origin { case schema, reference, builtIn }

    struct Message {
        let type: MessageType
        let fileScope: String
        let origin: Origin

        var nameInPackage: Substring { type.fullName.dropFirst(fileScope.utf8.count + 1) }
    }

    private(set) var messages: [Message] = []
    private(set) var messageIndexes: [String: Int] = [:]
    private(set) var enums: [String: EnumType] = [:]
    private(set) var extensions: [String: Field] = [:]
    private var extensionsByExtendee: [String: [(key: String, field: Field)]] = [:]

    mutating func add(_ file: ProtoFile, origin: Origin) {
        let scope = file.scope
        add(file.members, scope: scope)
        for type in file.members.allMessages {
            messageIndexes[type.fullName] = messages.count
            messages.append(Message(type: type, fileScope: scope, origin: origin))
            add(type.members, scope: type.fullName)
        }
    }

    func message(_ fullName: String) -> MessageType? { messageIndexes[fullName].map { messages[$0].type } }

    /// A message's fields, then its extensions, with their keys in the text format: `name` or `[full.name]`.
    func fields(of fullName: String) -> [(key: String, field: Field)] {
        (message(fullName)?.fields ?? []).map { ($0.name, $0) } + extensionsByExtendee[fullName, default: []]
    }

    /// Searches from the innermost scope outwards, and returns the full name.
    func findExtension(_ name: String, from scope: String) -> String? {
        if name.hasPrefix(".") { return extensions[name] == nil ? nil : name }
        var scope = scope[...]
        while !extensions.isEmpty {
            let candidate = "\(scope).\(name)"
            if extensions[candidate] != nil { return candidate }
            guard let dot = scope.utf8.lastIndex(of: UInt8(ascii: ".")) else { break }
            scope = scope[..<dot]
        }
        return nil
    }

    private mutating func add(_ members: Members, scope: String) {
        for type in members.enums { enums[type.fullName] = type }
        for field in members.extensions {
            let fullName = "\(scope).\(field.name)"
            extensions[fullName] = field
            extensionsByExtendee[field.extendee.full, default: []].append(
                ("[\(fullName.dropFirst())]", field))
        }
    }
}
