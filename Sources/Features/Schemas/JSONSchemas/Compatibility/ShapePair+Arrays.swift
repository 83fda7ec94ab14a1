import SchemaModel

/// The keywords for items, in the terms of draft 7.
private struct ItemLayout {
    let every: Value?
    let listed: [Value]
    let additional: Value?
    let model: ContentModel

    init(_ shape: Shape, in table: ShapeTable) {
        let items = shape[.items]
        listed = items?.array ?? shape[.prefixItems]?.array ?? []
        if items?.array != nil {
            (every, additional) = (nil, shape[.additionalItems])
        } else if table.isModern {
            (every, additional) = listed.isEmpty && items?.bool == nil ? (items, nil) : (nil, items)
        } else {
            (every, additional) = (items, shape[.additionalItems])
        }
        model = ContentModel(additional: additional, unevaluated: shape[.unevaluatedItems], in: table)
    }
}

extension ShapePair {
    mutating func compareArrays() throws(InvalidSchema) {
        let (old, new) = (ItemLayout(writer, in: writers), ItemLayout(reader, in: readers))
        if let before = old.every, let after = new.every {
            try descend(before, after, at: "items")
        } else if new.every != nil {
            findings.add(
                "SCHEMA_ADDED", at: "items", "The reader has a schema for items, but the writer does not.")
        }
        for index in 0..<max(old.listed.count, new.listed.count) {
            let path = "items/\(index)"
            if index >= new.listed.count {
                try compareRemovedItem(old.listed[index], with: new.model, at: path)
            } else if index >= old.listed.count {
                try compareAddedItem(new.listed[index], with: old.model, at: path)
            } else {
                try descend(old.listed[index], new.listed[index], at: path)
            }
        }
        try compareAdditional(old.additional, new.additional, .additionalItems, type: "ADDITIONAL_ITEMS")
        try compareUnevaluated(.unevaluatedItems, type: "UNEVALUATED_ITEMS")
        compareLimits(upper: (.maxItems, "MAX_ITEMS"), lower: (.minItems, "MIN_ITEMS"))
        if reader[.uniqueItems]?.bool == true, writer[.uniqueItems]?.bool != true {
            findings.add(
                "UNIQUE_ITEMS_ADDED", at: "uniqueItems",
                "The reader forbids duplicates that the writer allows.")
        }
        compareLimits(upper: (.maxContains, "MAX_CONTAINS"), lower: (.minContains, "MIN_CONTAINS"))
    }

    private mutating func compareRemovedItem(_ item: Value, with model: ContentModel, at path: String)
        throws(InvalidSchema)
    {
        if case .closed = model, item.bool != false {
            findings.add(
                "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", at: path,
                "The reader forbids an item that the writer lists.")
        } else if case .partial(let schema) = model, try !descend(item, schema, at: path) {
            findings.add(
                "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at: path,
                "The writer's item does not fit the reader's schema for extra items.")
        }
    }

    private mutating func compareAddedItem(_ item: Value, with model: ContentModel, at path: String)
        throws(InvalidSchema)
    {
        if model.isOpen, readers.shape(of: item).kind != .anything {
            findings.add(
                "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", at: path,
                "The reader restricts an item for which the writer allows any value.")
        } else if case .partial(let schema) = model, try !descend(schema, item, at: path) {
            findings.add(
                "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at: path,
                "The writer's schema for extra items does not fit the reader's item.")
        }
    }
}
