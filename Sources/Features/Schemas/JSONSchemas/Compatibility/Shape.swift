/// A schema as Confluent compares it: with a single kind of constraint. One with several kinds, such as `type`
/// and `enum`, is an implied `allOf`.
struct Shape {
    enum Kind: Hashable {
        case anything, nothing, reference, enumeration, constant, negation, conditional
        /// Also for a type's keywords without `type`. An integer is a number.
        case typed(ValueType)
        /// `allOf`, `anyOf` or `oneOf`.
        case combination(Keyword)
    }

    var kind: Kind
    /// Only those that belong to this kind.
    var keywords: Keywords = Keywords()
    /// Of a combination.
    var parts: [Shape] = []
    var isImplied: Bool = false
    var target: Value?
    var hasDefault: Bool = false
    /// Kafka Connect has written bytes with more than one JSON type.
    var isConnectBytes: Bool = false

    /// Unique within a table.
    var id: Int = 0
    /// Equal for shapes with the same text, which count once in a combination.
    var digest: Int = 0
    /// The steps that it takes to read the keywords, without their subschemas.
    var weight: Int = 0

    subscript(keyword: Keyword) -> Value? { keywords[keyword] }

    var combinator: Keyword? { if case .combination(let keyword) = kind { keyword } else { nil } }

    var distinctParts: [Shape] {
        var seen: Set<Int> = []
        return parts.filter { seen.insert($0.digest).inserted }
    }
}
