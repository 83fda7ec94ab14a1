import Vocabulary

/// Part of a schema or a payload. Unlike `JSON`, its numbers are exact and its objects have identity.
enum Value: Sendable {
    case null
    case bool(Bool)
    case number(Decimal)
    /// `NaN`, `Infinity` or `-Infinity`, only in a payload.
    case nonFinite(String)
    case string(String)
    case array([Value])
    case object(Object)

    typealias Member = (name: String, value: Value)

    final class Object: Sendable {
        let members: [Member]

        init(_ members: [Member]) { self.members = members }

        var id: ObjectIdentifier { ObjectIdentifier(self) }

        func indexed() -> [ExactText: Value] {
            var index: [ExactText: Value] = Dictionary(minimumCapacity: members.count)
            for (name, value) in members { index[name] = value }
            return index
        }
    }

    var bool: Bool? { if case .bool(let value) = self { value } else { nil } }
    var number: Decimal? { if case .number(let value) = self { value } else { nil } }
    var string: String? { if case .string(let value) = self { value } else { nil } }
    var array: [Value]? { if case .array(let value) = self { value } else { nil } }
    var object: Object? { if case .object(let value) = self { value } else { nil } }
    var members: [Member] { object?.members ?? [] }

    /// A linear search.
    subscript(name: String) -> Value? { members.first { $0.name.exact == name.exact }?.value }

    /// Never `integer`, whose meaning depends on the draft.
    var type: ValueType {
        switch self {
        case .null: .null
        case .bool: .boolean
        case .number, .nonFinite: .number
        case .string: .string
        case .array: .array
        case .object: .object
        }
    }
}

enum ValueType: UInt8, CaseIterable {
    case null, boolean, integer, number, string, array, object

    private static let named: [String: ValueType] = Dictionary(
        uniqueKeysWithValues: allCases.map { ($0.name, $0) })

    init?(name: String) {
        guard let type = Self.named[name] else { return nil }
        self = type
    }

    var name: String { "\(self)" }
}

struct TypeSet: Equatable {
    static let all: TypeSet = TypeSet(ValueType.allCases)

    private let bits: UInt8

    init(_ types: [ValueType]) { bits = types.reduce(0) { $0 | 1 << $1.rawValue } }

    func contains(_ type: ValueType) -> Bool { bits & 1 &<< type.rawValue != 0 }
}
