import SchemaModel
import Vocabulary

extension ShapePair {
    mutating func compareObjects() throws(InvalidSchema) {
        let olds = writer[.properties]?.object?.indexed() ?? [:]
        let news = reader[.properties]?.object?.indexed() ?? [:]
        let (wasRequired, required) = (Self.names(writer[.required]), Self.names(reader[.required]))
        // Confluent overlooks a required name that is not in `properties`.
        for (name, old) in writer[.properties]?.members ?? [] {
            guard let new = news[name] else {
                try compareRemovedProperty(name, old)
                continue
            }
            if required.contains(name.exact), !wasRequired.contains(name.exact),
                !readers.shape(of: new).hasDefault
            {
                findings.add(
                    "REQUIRED_ATTRIBUTE_ADDED", at: "required/\(name.excerpt)",
                    "The reader requires a property that the writer may omit, and has no default for it.")
            }
            try descend(old, new, at: "properties/\(name.excerpt)")
        }
        for (name, new) in reader[.properties]?.members ?? [] where olds[name] == nil {
            try compareAddedProperty(name, new, isRequired: required.contains(name.exact))
        }
        try compareDependencies()
        try compareAdditional(
            writer[.additionalProperties], reader[.additionalProperties], .additionalProperties,
            type: "ADDITIONAL_PROPERTIES")
        try compareUnevaluated(.unevaluatedProperties, type: "UNEVALUATED_PROPERTIES")
        compareLimits(upper: (.maxProperties, "MAX_PROPERTIES"), lower: (.minProperties, "MIN_PROPERTIES"))
    }

    private mutating func compareRemovedProperty(_ name: String, _ old: Value) throws(InvalidSchema) {
        let path = "properties/\(name.excerpt)"
        for model in try models(for: name, of: reader, in: readers) {
            if case .closed = model, old.bool != false, !comparison.isLenient {
                findings.add(
                    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", at: path,
                    "The reader is closed and lacks a property of the writer.")
            } else if case .partial(let schema) = model, try !descend(old, schema, at: path),
                !comparison.isLenient
            {
                findings.add(
                    "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at: path,
                    "The writer's property does not fit the reader's schema for extra properties.")
            }
        }
    }

    private mutating func compareAddedProperty(_ name: String, _ new: Value, isRequired: Bool)
        throws(InvalidSchema)
    {
        let (path, shape) = ("properties/\(name.excerpt)", readers.shape(of: new))
        let models = try models(for: name, of: writer, in: writers)
        let isOpen = models.contains(where: \.isOpen)
        if isOpen, shape.kind == .anything { return }
        for case .partial(let schema) in models {
            guard try !descend(schema, new, at: path), !comparison.isLenient else { continue }
            findings.add(
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at: path,
                "The writer's schema for extra properties does not fit the reader's property.")
        }
        if isRequired, !shape.hasDefault {
            findings.add(
                "REQUIRED_PROPERTY_ADDED_TO_\(isOpen ? "OPEN" : "UNOPEN")_CONTENT_MODEL", at: path,
                "The reader requires a property that the writer lacks, and has no default for it.")
        } else if isOpen, !comparison.isLenient {
            findings.add(
                "\(isRequired ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "OPTIONAL_PROPERTY")_ADDED_TO_OPEN_CONTENT_MODEL",
                at: path,
                "The reader restricts a property for which the writer allows any value, as it does not set additionalProperties."
            )
        }
    }

    /// What applies to a name outside `properties`. An unsupported pattern may or may not match, so
    /// both outcomes are returned.
    private func models(for name: String, of shape: Shape, in table: ShapeTable) throws(InvalidSchema)
        -> [ContentModel]
    {
        try comparison.spend(8)
        let patterns = shape[.patternProperties]?.members ?? []
        var possible: [ContentModel] = []
        for (source, schema) in patterns {
            try comparison.spend(1 + source.utf8.count / 32)
            guard let matcher = table.program.patterns[source] else {
                possible.append(.partial(schema))
                continue
            }
            if try comparison.search(name, with: matcher) { return possible + [.partial(schema)] }
        }
        let model = ContentModel(
            additional: shape[.additionalProperties], unevaluated: shape[.unevaluatedProperties], in: table)
        // For Confluent, an object with patterns is never open.
        return possible + [model.isOpen && !patterns.isEmpty ? .closed : model]
    }

    private mutating func compareDependencies() throws(InvalidSchema) {
        let lists = (writer[.dependencies] ?? writer[.dependentRequired])?.object?.indexed() ?? [:]
        for (name, list) in (reader[.dependencies] ?? reader[.dependentRequired])?.members ?? [] {
            let (old, new) = (Self.names(lists[name]), Self.names(list))
            if new.isSubset(of: old) { continue }
            findings.add(
                "DEPENDENCY_ARRAY_"
                    + (old.isEmpty ? "ADDED" : old.isSubset(of: new) ? "EXTENDED" : "CHANGED"),
                at: "dependencies/\(name.excerpt)",
                "With this property, the reader requires others that the writer does not.")
        }
        let schemas = (writer[.dependencies] ?? writer[.dependentSchemas])?.object?.indexed() ?? [:]
        for (name, new) in (reader[.dependencies] ?? reader[.dependentSchemas])?.members ?? []
        where new.array == nil {
            let path = "dependencies/\(name.excerpt)"
            if let old = schemas[name], old.array == nil {
                try descend(old, new, at: path)
            } else {
                findings.add(
                    "DEPENDENCY_SCHEMA_ADDED", at: path,
                    "With this property, the reader applies a schema that the writer does not.")
            }
        }
    }

    private static func names(_ list: Value?) -> Set<ExactText> {
        Set((list?.array ?? []).compactMap { $0.string?.exact })
    }
}
