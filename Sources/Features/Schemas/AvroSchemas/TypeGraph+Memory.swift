import JSONValues
import SchemaModel
import Vocabulary

extension TypeGraph {
    /// Without the types that the root does not lead to.
    var pruned: TypeGraph {
        var (order, indexes, kept) = ([root], [root: 0], [AvroType]())
        func renumber(_ old: Int) -> Int {
            if let known = indexes[old] { return known }
            indexes[old] = order.count
            order.append(old)
            return order.count - 1
        }
        while kept.count < order.count {
            var type = types[order[kept.count]]
            type.children = type.children.map(renumber)
            for position in type.fields.indices {
                type.fields[position].type = renumber(type.fields[position].type)
            }
            kept.append(type)
        }
        // A name that shadows one in the null namespace affects the stored text, even if it is unused.
        let bareNames = Set(kept.filter(\.name.namespace.isEmpty).map(\.name.simple.exact))
        for (index, type) in types.enumerated()
        where indexes[index] == nil && type.kind.isNamed && bareNames.contains(type.name.simple.exact) {
            kept.append(AvroType(.record, name: type.name))
        }
        return TypeGraph(types: kept, root: 0, importedRoots: importedRoots.compactMap { indexes[$0] })
    }

    var reservedBytes: Int { types.reduce(types.heapBytes) { $0 + $1.reservedBytes } }
}

extension AvroType {
    fileprivate var reservedBytes: Int {
        var bytes = children.heapBytes + fields.heapBytes + positions.heapBytes + aliases.heapBytes
        bytes += symbols.heapBytes + JSON.reservedBytes(of: properties)
        for name in aliases + [name] { bytes += 2 * name.full.heapBytes }
        for text in symbols + [doc ?? ""] { bytes += text.heapBytes }
        for field in fields {
            for text in field.aliases + [field.name, field.doc ?? ""] { bytes += text.heapBytes }
            bytes += field.aliases.heapBytes + JSON.reservedBytes(of: field.properties)
            bytes += field.defaultValue?.reservedBytes ?? 0
        }
        return bytes
    }
}

extension JSON {
    fileprivate static func reservedBytes(of members: [(String, JSON)]) -> Int {
        members.reduce(members.heapBytes) { $0 + $1.0.heapBytes + $1.1.reservedBytes }
    }

    /// Each value but null has a box.
    fileprivate var reservedBytes: Int {
        switch self {
        case .null: 0
        case .bool, .int, .number: 32
        case .string(let text), .bigInteger(let text): 48 + text.heapBytes
        case .array(let items): items.reduce(32 + items.heapBytes) { $0 + $1.reservedBytes }
        case .object(let members): 32 + Self.reservedBytes(of: members)
        }
    }
}
