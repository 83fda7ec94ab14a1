package import ClientRuntime
import Vocabulary

extension JSON: ExpressibleByDictionaryLiteral {
    package init(dictionaryLiteral members: (String, JSON)...) { self = .object(members) }
}

extension JSON {
    static func of(_ value: (some BinaryInteger)?) -> JSON {
        value.map { .int(Int64(clamping: $0)) } ?? .null
    }
    static func of(_ value: String?) -> JSON { value.map(JSON.string) ?? .null }
    static func of(_ value: Double?) -> JSON { value.map(JSON.number) ?? .null }
    static func of(_ values: [Int32]) -> JSON { .array(values.map { .int(Int64($0)) }) }

    /// Nil for a missing member; `.null` for a null one.
    subscript(name: String) -> JSON? { members.first { $0.0.exact == name.exact }?.1 }

    var members: [(String, JSON)] { if case .object(let members) = self { members } else { [] } }
    var items: [JSON] { if case .array(let items) = self { items } else { [] } }
    var string: String? { if case .string(let text) = self { text } else { nil } }
    var isTrue: Bool { if case .bool(true) = self { true } else { false } }

    /// As in JSON Schema, 1.0 is an integer.
    var integer: Int64? {
        switch self {
        case .int(let value): value
        case .number(let value): Int64(exactly: value)
        default: nil
        }
    }

    func adding(_ other: JSON) -> JSON { .object(members + other.members) }
}
