import Vocabulary

enum Draft: Comparable {
    case v4, v6, v7, v2019, v2020

    /// Nil unless the URI names a standard meta-schema.
    init?(uri: String?) {
        guard let uri,
            let site = ["http://json-schema.org/", "https://json-schema.org/"].first(
                where: uri.exact.hasPrefix)
        else { return nil }
        switch uri.dropFirst(site.count).prefix(while: { $0 != "#" }) {
        case "draft-04/schema", "schema": self = .v4
        case "draft-06/schema": self = .v6
        case "draft-07/schema": self = .v7
        case "draft/2019-09/schema": self = .v2019
        case "draft/2020-12/schema": self = .v2020
        default: return nil
        }
    }

    /// The object's members that are keywords in this draft, in their order.
    func keywords(of object: Value.Object) -> Keywords {
        Keywords(
            entries: object.members.compactMap { name, value in
                guard let keyword = Keyword.named[name], keyword.drafts.contains(self) else { return nil }
                return (keyword, value)
            })
    }
}

/// A schema has few keywords, so a search is faster than hashing.
struct Keywords {
    var entries: [(keyword: Keyword, value: Value)] = []

    subscript(keyword: Keyword) -> Value? { entries.first { $0.keyword == keyword }?.value }

    func constrains(_ type: ValueType) -> Bool { entries.contains { $0.keyword.constrainedType == type } }
}

enum Keyword: UInt8, CaseIterable {
    case legacyID, id, anchor, ref, recursiveAnchor, recursiveRef, dynamicAnchor, dynamicRef, defs,
        definitions
    case type, `enum`, const, allOf, anyOf, oneOf, not, `if`, then, `else`, `default`, readOnly, writeOnly
    case minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf
    case minLength, maxLength, pattern, format
    case items, prefixItems, additionalItems, unevaluatedItems, minItems, maxItems, uniqueItems
    case contains, minContains, maxContains
    case properties, patternProperties, additionalProperties, unevaluatedProperties, propertyNames, required
    case minProperties, maxProperties, dependencies, dependentRequired, dependentSchemas

    fileprivate static let named: [ExactText: Keyword] = Dictionary(
        uniqueKeysWithValues: allCases.map { ($0.name.exact, $0) })
    private static let names: [String] = allCases.map { keyword in
        switch keyword {
        case .legacyID: "id"
        case .id, .anchor, .ref, .recursiveAnchor, .recursiveRef, .dynamicAnchor, .dynamicRef, .defs:
            "$\(keyword)"
        default: "\(keyword)"
        }
    }

    var name: String { Self.names[Int(rawValue)] }

    /// The only type of value to which the keyword applies.
    var constrainedType: ValueType? {
        switch self {
        case .minimum, .maximum, .exclusiveMinimum, .exclusiveMaximum, .multipleOf: .number
        case .minLength, .maxLength, .pattern, .format: .string
        case .items, .prefixItems, .additionalItems, .unevaluatedItems, .minItems, .maxItems, .uniqueItems,
            .contains, .minContains, .maxContains:
            .array
        case .properties, .patternProperties, .additionalProperties, .unevaluatedProperties, .propertyNames,
            .required, .minProperties, .maxProperties, .dependencies, .dependentRequired, .dependentSchemas:
            .object
        default: nil
        }
    }

    fileprivate var drafts: ClosedRange<Draft> {
        switch self {
        case .legacyID: .v4 ... .v4
        case .additionalItems: .v4 ... .v2019
        case .id, .const, .contains, .propertyNames: .v6 ... .v2020
        case .if, .then, .else: .v7 ... .v2020
        case .recursiveAnchor, .recursiveRef: .v2019 ... .v2019
        case .anchor, .unevaluatedItems, .unevaluatedProperties, .minContains, .maxContains,
            .dependentRequired,
            .dependentSchemas:
            .v2019 ... .v2020
        case .dynamicAnchor, .dynamicRef, .prefixItems: .v2020 ... .v2020
        default: .v4 ... .v2020
        }
    }
}
