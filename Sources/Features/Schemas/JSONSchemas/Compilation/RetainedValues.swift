import SchemaModel

/// A schema's document, and the parts of its imports that it leads to. Compatibility checks read nothing else.
struct RetainedValues {
    private(set) var targets: [ObjectIdentifier: Value] = [:]
    private(set) var propertyPatterns: [String] = []
    private(set) var bytes: Int = 0

    init(document: Value, targets all: [ObjectIdentifier: Value]) {
        var (open, seen) = ([document], Set<ObjectIdentifier>())
        while let value = open.popLast() {
            switch value {
            case .string(let text): bytes += text.heapBytes
            case .number(let number): bytes += number.digitCount
            case .array(let items):
                bytes += items.heapBytes
                open += items
            case .object(let object) where seen.insert(object.id).inserted:
                bytes += 32 + object.members.heapBytes
                for (name, member) in object.members {
                    bytes += name.heapBytes
                    open.append(member)
                    if name == Keyword.patternProperties.name {
                        propertyPatterns += member.members.map(\.name)
                    }
                }
                guard let target = all[object.id] else { break }
                targets[object.id] = target
                open.append(target)
            default: break
            }
        }
        bytes += targets.heapBytes
    }
}
