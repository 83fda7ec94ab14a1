import Vocabulary

/// An index into `Program.nodes`.
typealias NodeID = Int

/// A schema and its imports, compiled for validation.
struct Program: Sendable {
    let document: Value
    let draft: Draft
    let root: NodeID
    let nodes: [Node]
    let dynamicAnchors: [Anchor: NodeID]
    let patterns: PatternTable
    /// The static target of each reference, by the object that holds it.
    let targets: [ObjectIdentifier: Value]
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
}

indirect enum Rule: Sendable {
    case never
    /// Ends validation with a violation, even inside `not` or `anyOf`.
    case unusable(reason: String)
    /// In draft 4, `1.0` is not an integer.
    case types([ValueType], Draft)
    case values(ValueSet, Keyword)
    case limit(Decimal, Keyword)
    case multipleOf(Decimal)
    /// Of a string, an array or an object.
    case size(Int, Keyword)
    case pattern(Pattern)
    case items(prefix: [NodeID], rest: NodeID?)
    case contains(NodeID, minimum: Int, maximum: Int, marksItems: Bool)
    case uniqueItems
    case properties(PropertyRules)
    case propertyNames(NodeID)
    case dependencies([ExactText: NodeID])
    case allOf([NodeID])
    case anyOf([NodeID])
    case oneOf([NodeID])
    case not(NodeID)
    case conditional(NodeID, then: NodeID, else: NodeID)
    case reference(NodeID)
    case dynamicReference(ExactText, fallback: NodeID)
}

struct PropertyRules: Sendable {
    private(set) var named: [ExactText: (schema: NodeID?, isRequired: Bool)] = [:]
    /// Without duplicates.
    private(set) var required: [String] = []
    var patterns: [(Pattern, NodeID)] = []
    var additional: NodeID?

    init(schemas: [(String, NodeID)], required names: [String]) {
        for (name, schema) in schemas { named[name] = (schema, false) }
        for name in names where named[name]?.isRequired != true {
            named[name] = (named[name]?.schema, true)
            required.append(name)
        }
    }
}

/// The values of `enum` or `const`.
struct ValueSet: Sendable {
    private(set) var types: [ValueType] = []
    private(set) var strings: Set<ExactText> = []
    /// The identities of the values that are not strings.
    private(set) var others: Set<ExactText> = []

    init(_ values: [Value]) {
        for value in values {
            if !types.contains(value.type) { types.append(value.type) }
            if let text = value.string { strings.insert(text.exact) } else { others.insert(value.identity) }
        }
    }
}

extension String {
    /// Shortened and escaped for a message of one line.
    var excerpt: String { Escape.terminal(String(unicodeScalars.prefix(100))) }
}
