import Authentication
import ClientRuntime
import Vocabulary

extension JSON {
    /// With sorted keys.
    init(_ value: JSONValue) {
        self =
            switch value {
            case .null: .null
            case .boolean(let flag): .bool(flag)
            case .number(let number): Int64(exactly: number).map { JSON.int($0) } ?? .number(number)
            case .string(let text): .string(text)
            case .array(let elements): .array(elements.map { JSON($0) })
            case .object(let members):
                .object(members.sorted { $0.key < $1.key }.map { ($0.key.text, JSON($0.value)) })
            }
    }
}
