struct Option {
    typealias Entry = (key: String, value: Value)

    enum Value {
        case string([UInt8])
        /// A number, Boolean or enum value.
        case word(String)
        case list([Value])
        case message([Entry])

        var items: [Value] { if case .list(let items) = self { items } else { [self] } }
        var entries: [Entry]? { if case .message(let entries) = self { entries } else { nil } }

        /// Confluent does not distinguish `true` from `"true"`.
        var text: String? {
            switch self {
            case .string(let bytes): String(decoding: bytes, as: UTF8.self)
            case .word(let word): word
            default: nil
            }
        }
    }

    struct NamePart {
        let name: String
        var isExtension: Bool = false
    }

    /// Of the parts of a name and the messages in its value, together.
    static let depthMax: Int = 32
    static let tooDeep: String = "An option is nested more than \(depthMax) levels deep."

    /// Never empty. `(a.b).c` has two parts.
    let path: [NamePart]
    let value: Value

    var setsFeatures: Bool { path[0].name == "features" && !path[0].isExtension }

    /// The value for the first part of the name: `a.b = 1` is `a = { b: 1 }`.
    var nestedValue: Value {
        path.dropFirst().reversed().reduce(value) {
            .message([($1.isExtension ? "[\($1.name)]" : $1.name, $0)])
        }
    }

    func isNamed(_ name: String) -> Bool { path.count == 1 && path[0].name == name && !path[0].isExtension }
}

extension Option {
    init(flag name: String) { self.init(path: [NamePart(name: name)], value: .word("true")) }
}

extension [Option] {
    func value(_ name: String) -> Option.Value? { last { $0.isNamed(name) }?.value }
}

/// Groups the values by key, in the order in which the keys first appear.
func grouped<Value>(_ pairs: [(key: String, value: Value)]) -> [(key: String, values: [Value])] {
    var indexes: [String: Int] = [:]
    var groups: [(key: String, values: [Value])] = []
    for (key, value) in pairs {
        if let index = indexes[key] {
            groups[index].values.append(value)
        } else {
            indexes[key] = groups.count
            groups.append((key, [value]))
        }
    }
    return groups
}
