import SchemaModel
import Vocabulary

/// An index into `Program.nodes`.
typealias NodeID = Int

/// A schema and its imports, compiled for validation.
struct Program: Sendable {
    let document: Value
    let draft: Draft
    let root: NodeID
    let nodes: [Node]
    /// By resource and name.
    let dynamicAnchors: [Int: [ExactText: NodeID]]
    let patterns: PatternTable
    /// The static target of each reference, by the object that holds it.
    let targets: [ObjectIdentifier: Value]
    let unenforced: [String]
    let reservedBytes: Int
}

/// A name within a schema resource. `$recursiveAnchor` is a dynamic anchor with an empty name.
struct Anchor: Hashable {
    let resource: Int
    let name: ExactText
}

/// One schema or subschema.
struct Node: Sendable {
    static let anything: NodeID = 0
    static let nothing: NodeID = 1

    var resource: Int = 0
    var rules: [Rule] = []
    var unevaluatedItems: NodeID?
    var unevaluatedProperties: NodeID?
    var types: TypeSet = .all
    /// In draft 4, `1.0` is not an integer.
    var draft: Draft = .v7
    /// For the target of a reference, which many paths can reach, and for a large union.
    var isMemoized: Bool = false

    var hasOnlyTypes: Bool { rules.isEmpty && unevaluatedItems == nil && unevaluatedProperties == nil }
    var reservedBytes: Int { rules.reduce(rules.heapBytes) { $0 + 64 + $1.reservedBytes } }
}

indirect enum Rule: Sendable {
    case never
    /// Stands for a schema that cannot be checked.
    case unenforced
    case values(ValueSet, Keyword)
    case limit(Decimal, Keyword)
    case multipleOf(Decimal)
    /// Of a string, an array or an object.
    case size(Int, Keyword)
    case pattern(PatternID)
    case items(prefix: [NodeID], rest: NodeID?)
    case contains(NodeID, minimum: Int, maximum: Int, marksItems: Bool)
    case uniqueItems
    case properties(PropertyRules)
    case propertyNames(NodeID)
    case dependencies(NameTable<NodeID>)
    case allOf([NodeID])
    case anyOf([NodeID])
    case oneOf([NodeID])
    case not(NodeID)
    case conditional(NodeID, then: NodeID, else: NodeID)
    case reference(NodeID)
    case dynamicReference(ExactText, fallback: NodeID)

    fileprivate var reservedBytes: Int {
        switch self {
        case .values(let set, _): set.others.reduce(set.strings.reservedBytes) { $0 + 48 + $1.text.heapBytes }
        case .properties(let rules):
            64 + rules.named.reservedBytes + rules.required.heapBytes + rules.patterns.heapBytes
        case .dependencies(let schemas): schemas.reservedBytes
        case .items(let schemas, _), .allOf(let schemas), .anyOf(let schemas), .oneOf(let schemas):
            schemas.heapBytes
        default: 0
        }
    }
}

final class PropertyRules: Sendable {
    typealias Property = (schema: NodeID?, isRequired: Bool)

    let named: NameTable<Property>
    /// Without duplicates.
    let required: [String]
    let patterns: [(PatternID, NodeID)]
    let additional: NodeID?

    init(
        schemas: [(String, NodeID)], required names: [String], patterns: [(PatternID, NodeID)] = [],
        additional: NodeID? = nil
    ) {
        var (properties, distinct) = ([ExactText: Property](), [String]())
        for (name, schema) in schemas { properties[name] = (schema, false) }
        for name in names where properties[name]?.isRequired != true {
            properties[name] = (properties[name]?.schema, true)
            distinct.append(name)
        }
        (named, required, self.patterns, self.additional) = (
            NameTable(properties), distinct, patterns, additional
        )
    }
}

/// The values of `enum` or `const`.
struct ValueSet: Sendable {
    let types: TypeSet
    let strings: NameTable<Void>
    /// The identities of the values that are not strings.
    let others: Set<ExactText>

    init(_ values: [Value]) {
        types = TypeSet(values.map(\.type))
        strings = NameTable(
            Dictionary(values.compactMap(\.string).map { ($0.exact, ()) }) { first, _ in first })
        others = Set(values.filter { $0.type != .string }.map(\.identity))
    }
}

extension String {
    /// Shortened and escaped for a message of one line.
    var excerpt: String { Escape.terminal(String(unicodeScalars.prefix(100))) }
}
