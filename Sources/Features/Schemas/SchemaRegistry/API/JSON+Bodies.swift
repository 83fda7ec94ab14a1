import JSONValues
import SchemaModel

extension JSON {
    private static let booleanMembers: Set<String> = [
        "deleted", "disabled", "normalize", "validateFields", "validateNewSchemas", "validateRules",
    ]

    /// Gives each scalar of a request's body the type of its member, as Confluent does. Templates quote numbers, and
    /// leave strings bare.
    func convertingScalars(of member: String = "") -> JSON {
        switch self {
        case .null: return self
        case .array(let items): return .array(items.map { $0.convertingScalars() })
        case .object(let members):
            let isMap = ["properties", "params", "tags"].contains(member)
            return .object(members.map { ($0, $1.convertingScalars(of: isMap ? "" : $0)) })
        default: break
        }
        let (text, isNumber) = (string ?? description, member == "id" || member == "version")
        guard isNumber || Self.booleanMembers.contains(member) else { return .string(text) }
        let word = text.split(separator: " ").joined(separator: " ").lowercased()
        if word.isEmpty { return .null }
        if isNumber { return Double(word).flatMap { Int64(exactly: $0) }.map(JSON.int) ?? self }
        return (Bool(word) ?? integer.map { $0 != 0 }).map(JSON.bool) ?? self
    }

    /// Confluent's clients ignore this member.
    func adding(warnings: [String]) -> JSON {
        warnings.isEmpty ? self : adding(["warnings": .strings(Array(warnings.prefix(SchemaLimits.reasons)))])
    }
}
