import SchemaModel

/// What an object or an array allows besides the properties or items that it lists.
enum ContentModel {
    case open, closed
    case partial(Value)

    /// From `additional*`. For Confluent, only `true` is open there, and `{}` is not.
    init(additional: Value?) {
        switch additional {
        case nil, .bool(true): self = .open
        case .bool(false): self = .closed
        case let schema?: self = .partial(schema)
        }
    }

    init(additional: Value?, unevaluated: Value?, in table: ShapeTable) {
        self.init(additional: additional)
        guard isOpen, let unevaluated, table.shape(of: unevaluated).kind != .anything else { return }
        self.init(additional: unevaluated)
    }

    var isOpen: Bool { if case .open = self { true } else { false } }
}

extension ShapePair {
    mutating func compareAdditional(_ old: Value?, _ new: Value?, _ keyword: Keyword, type: String)
        throws(InvalidSchema)
    {
        try compare(ContentModel(additional: old), ContentModel(additional: new), keyword, type: type)
    }

    mutating func compareUnevaluated(_ keyword: Keyword, type: String) throws(InvalidSchema) {
        guard let schema = reader[keyword] else { return }
        let old = ContentModel(additional: nil, unevaluated: writer[keyword], in: writers)
        let new = ContentModel(additional: nil, unevaluated: schema, in: readers)
        // Adding the keyword counts as a restriction even if its schema is `true`.
        try compare(old, new.isOpen && writer[keyword] == nil ? .partial(schema) : new, keyword, type: type)
    }

    private mutating func compare(_ old: ContentModel, _ new: ContentModel, _ keyword: Keyword, type: String)
        throws(InvalidSchema)
    {
        switch (old, new) {
        case (.closed, _), (_, .open): break
        case (.partial(let old), .partial(let new)): try descend(old, new, at: keyword.name)
        case _ where comparison.isLenient && keyword.constrainedType == .object: break
        case (_, .closed):
            findings.add(
                type + "_REMOVED", at: keyword.name,
                "The reader forbids extra content that the writer allows.")
        case (.open, .partial):
            findings.add(
                type + "_NARROWED", at: keyword.name,
                "The reader restricts extra content, but the writer does not.")
        }
    }
}
