/// A message of a file, with an identity.
final class DeclaredMessage: Sendable {
    let type: MessageType
    /// Nil for the schema's own file.
    let importName: String?
    /// The messages that a payload's next message index selects from.
    let indexed: [DeclaredMessage]
    private let fileScope: String

    init(_ type: MessageType, importName: String?, indexed: [DeclaredMessage], fileScope: String) {
        (self.type, self.importName, self.indexed, self.fileScope) = (type, importName, indexed, fileScope)
    }

    var nameInPackage: Substring { type.fullName.dropFirst(fileScope.utf8.count + 1) }
}

/// The declarations of one file, by full name.
final class FileSymbols: Sendable {
    enum Symbol {
        case message(DeclaredMessage)
        indirect case enumeration(EnumType)
        indirect case extensionField(Field)
    }

    struct Extension {
        /// As in the text format and JSON: `[full.name]`.
        let key: String
        let field: Field
        let importName: String?
    }

    /// A name has several symbols only in a file that protoc would refuse.
    let byName: [String: [Symbol]]
    let extensionsByExtendee: [String: [Extension]]
    /// The messages that a payload's first message index selects from.
    let indexed: [DeclaredMessage]

    init(_ file: ProtoFile, importName: String?) {
        var byName: [String: [Symbol]] = [:]
        var extensions: [String: [Extension]] = [:]
        let fileScope = file.scope
        func declare(_ name: String, _ symbol: Symbol) {
            // A few are enough to tell that the name is ambiguous, and keep lookups fast.
            if byName[name]?.count ?? 0 < 4 { byName[name, default: []].append(symbol) }
        }
        func add(_ members: Members, scope: String) -> [DeclaredMessage] {
            let indexed: [DeclaredMessage] = members.messages.compactMap { type in
                let message = DeclaredMessage(
                    type, importName: importName, indexed: add(type.members, scope: type.fullName),
                    fileScope: fileScope)
                declare(type.fullName, .message(message))
                return type.isImplicit ? nil : message
            }
            for type in members.enums { declare(type.fullName, .enumeration(type)) }
            for field in members.extensions {
                let name = "\(scope).\(field.name)"
                declare(name, .extensionField(field))
                extensions[field.extendee.full, default: []].append(
                    Extension(key: "[\(name.dropFirst())]", field: field, importName: importName))
            }
            return indexed
        }
        indexed = add(file.members, scope: fileScope)
        (self.byName, extensionsByExtendee) = (byName, extensions)
    }
}
