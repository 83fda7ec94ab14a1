import JSONValues
import Vocabulary

/// A schema of the OpenAPI document, compiled once. It knows the keywords that the document's requests use.
final class APISchema: Sendable {
    private enum Kind: String { case null, boolean, integer, number, string, array, object }

    let defaultValue: JSON?
    private let kinds: [Kind]
    private let help: String?
    private let choices: [String]?
    private let range: ClosedRange<Int64>
    private let length: ClosedRange<Int64>
    private let itemCount: ClosedRange<Int64>
    private let memberCount: ClosedRange<Int64>
    private let items: APISchema?
    private let required: [String]
    private let properties: [(name: ExactText, schema: APISchema)]
    private let otherProperties: APISchema?

    init(_ node: JSON, in document: JSON) {
        let schema: JSON = node.resolved(in: document)
        func bounds(_ minimum: String, _ maximum: String) -> ClosedRange<Int64> {
            (schema[minimum]?.integer ?? .min)...(schema[maximum]?.integer ?? .max)
        }
        func child(_ name: String) -> APISchema? {
            schema[name].flatMap { $0.members.isEmpty ? nil : APISchema($0, in: document) }
        }
        defaultValue = schema["default"]
        kinds = (schema["type"].map { $0.array ?? [$0] } ?? []).compactMap { $0.string.flatMap(Kind.init) }
        help = schema["description"]?.string
        choices = schema["enum"]?.items.compactMap(\.string)
        range = bounds("minimum", "maximum")
        length = bounds("minLength", "maxLength")
        itemCount = bounds("minItems", "maxItems")
        memberCount = bounds("minProperties", "maxProperties")
        items = child("items")
        required = schema["required"]?.items.compactMap(\.string) ?? []
        properties = schema["properties"]?.members.map { ($0.exact, APISchema($1, in: document)) } ?? []
        otherProperties = child("additionalProperties")
    }

    /// A parameter of the path or the query.
    func value(_ text: String) -> JSON {
        if kinds == [.integer], let number = Int64(text) { return .int(number) }
        return kinds == [.boolean] && ["true", "false"].contains(text) ? .bool(text == "true") : .string(text)
    }

    func validate(_ value: JSON, at place: @autoclosure () -> String) throws(APIError) {
        guard let kind = Self.kind(of: value), kinds.contains(kind) else {
            let hint: String =
                value.members.count + value.items.count > 0 && kinds.contains(.string)
                ? " Encode JSON as a string." : help.map { " " + $0 } ?? ""
            throw .invalid(
                "\(place()) must be of type \(kinds.map(\.rawValue).joined(separator: " or ")).\(hint)")
        }
        if let choices, !choices.contains(value.string ?? "") {
            throw .invalid("\(place()) must be one of \(choices.joined(separator: ", ")).")
        }
        switch value {
        case .string(let text) where length != Int64.min...Int64.max:
            try Self.require(Int64(text.unicodeScalars.count), in: length, "The length of \(place())")
        case .array(let values):
            try Self.require(Int64(values.count), in: itemCount, "The length of \(place())")
            for (index, item) in values.enumerated() { try items?.validate(item, at: "\(place())[\(index)]") }
        case .object(let members):
            try Self.require(Int64(members.count), in: memberCount, "The size of \(place())")
            for name in required where value[name] == nil {
                throw .invalid("\(place()) lacks the field \(name).")
            }
            for (name, member) in members {
                guard let own = properties.first(where: { $0.name == name.exact })?.schema ?? otherProperties
                else {
                    let known: String = properties.map(\.name.text).joined(separator: ", ")
                    throw .invalid(
                        "\(place()) has the unknown field '\(name.prefix(100))'. Its fields are \(known).")
                }
                try own.validate(member, at: "\(place()).\(name.prefix(100))")
            }
        default: if let number = value.integer { try Self.require(number, in: range, place()) }
        }
    }

    private static func require(
        _ amount: Int64, in range: ClosedRange<Int64>, _ what: @autoclosure () -> String
    )
        throws(APIError)
    {
        if amount < range.lowerBound { throw .invalid("\(what()) must be at least \(range.lowerBound).") }
        if amount > range.upperBound { throw .invalid("\(what()) must be at most \(range.upperBound).") }
    }

    private static func kind(of value: JSON) -> Kind? {
        switch value {
        case .null: .null
        case .bool: .boolean
        case .number(let number) where !number.isFinite: nil
        case .int, .bigInteger, .number: value.integer == nil ? .number : .integer
        case .string: .string
        case .array: .array
        case .object: .object
        }
    }
}

extension JSON {
    /// The part of the document that its `$ref` names, if it has one.
    func resolved(in document: JSON) -> JSON {
        self["$ref"]?.string?.split(separator: "/").dropFirst().reduce(document) { $0[String($1)] ?? .null }
            ?? self
    }
}
