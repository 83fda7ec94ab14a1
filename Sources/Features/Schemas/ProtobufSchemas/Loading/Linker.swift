/// Resolves a file's type names and features. Like Confluent, it applies none of protoc's other rules.
final class Linker {
    private(set) var file: ProtoFile
    private(set) var unresolved: [(type: TypeName, scope: String)] = []
    /// The full names that were found only in `others`.
    private(set) var unimported: Set<String> = []
    private let imported: SymbolTable
    private let others: SymbolTable

    /// - Parameter others: Searched for a name that the imports lack, so that they never change what protoc would find.
    init(_ parsed: ProtoFile, imports: [LinkedFile], others: [LinkedFile] = []) {
        file = parsed
        imported = SymbolTable(
            [FileSymbols(parsed, importName: nil)]
                + LinkedFile.closure(of: imports, following: \.reexported).map(\.symbols))
        self.others = SymbolTable(others.map(\.symbols))
        var linked = parsed
        link(&linked.members, scope: parsed.scope, features: Features(of: parsed))
        for service in linked.services.indices {
            for method in linked.services[service].methods.indices {
                resolve(&linked.services[service].methods[method].input, from: parsed.scope)
                resolve(&linked.services[service].methods[method].output, from: parsed.scope)
            }
        }
        file = linked
    }

    private func link(_ members: inout Members, scope: String, features: Features) {
        for index in members.messages.indices { link(&members.messages[index], features: features) }
        var names = Set(members.messages.map(\.name) + members.enums.map(\.name))
        for index in members.enums.indices {
            for (position, value) in members.enums[index].values.enumerated()
            where !names.insert(value.name).inserted {
                members.enums[index].values[position].isRedeclared = true
            }
            members.enums[index].isClosed = features.applying(members.enums[index].options).closesEnums
        }
        for index in members.extensions.indices {
            resolve(&members.extensions[index].extendee, from: scope)
            link(&members.extensions[index], scope: scope, features: features)
            members.extensions[index].isRequired = false
        }
    }

    private func link(_ message: inout MessageType, features outer: Features) {
        let features = outer.applying(message.options)
        let oneofs = message.oneofs.map { features.applying($0.options) }
        for index in message.fields.indices {
            let inherited = message.fields[index].oneof.map { oneofs[$0] } ?? features
            link(&message.fields[index], scope: message.fullName, features: inherited)
            if message.isMapEntry { message.fields[index].isDelimited = false }
        }
        link(&message.members, scope: message.fullName, features: features)
    }

    private func link(_ field: inout Field, scope: String, features outer: Features) {
        if field.kind.hasFields, resolve(&field.type, from: scope) == .enum { field.kind = .enum }
        let features = outer.applying(field.options)
        field.isRequired = field.label == .required || (features.isRequired && field.label == .optional)
        field.checksUTF8 = features.checksUTF8
        field.isDelimited =
            features.isDelimited && field.kind == .message
            && imported.message(field.type.full)?.type.isMapEntry != true
    }

    @discardableResult private func resolve(_ type: inout TypeName, from scope: String) -> FieldKind? {
        var found = SymbolTable.search(type.written, from: scope, imported.type)
        if found == nil, let other = SymbolTable.search(type.written, from: scope, others.type) {
            found = other
            unimported.insert(other.fullName)
        }
        if let found {
            (type.full, type.isResolved) = (found.fullName, true)
        } else {
            unresolved.append((type, scope))
        }
        return found?.kind
    }
}
