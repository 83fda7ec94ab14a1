import JSONValues
package import SchemaModel

/// An Avro schema. Where the specification leaves room, it follows Java Avro 1.12, as Confluent's registry does.
package final class AvroSchema: ParsedSchema {
    private let graph: TypeGraph
    private let validator: PayloadValidator
    /// Confluent's serializers write a top-level `bytes` value without its length.
    private let isRawBytes: Bool

    package init(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) {
        graph = try SchemaParser.parse(text, imports: imports, isNew: isNew).pruned
        validator = PayloadValidator(graph)
        isRawBytes = graph[graph.root].kind == .bytes
        // The stored text defines each type at its first use, so it can be nested more deeply than the input.
        if isNew, (try? JSON(schemaText: storedText(normalized: false))) == nil {
            throw InvalidSchema(
                "With each type defined at its first use, the schema is nested more than \(SchemaLimits.depth) levels deep."
            )
        }
    }

    package var reservedBytes: Int { 256 + graph.reservedBytes + validator.reservedBytes }

    package func storedText(normalized: Bool) -> String {
        SchemaPrinter.text(of: normalized ? graph.normalized : graph, byName: graph.importedRoots)
    }

    package func text(format: String) -> String? {
        format == "resolved" ? SchemaPrinter.text(of: graph, byName: []) : nil
    }

    /// For a top-level union, this is the record that the payload selects.
    package func recordName(of payload: UnsafeRawBufferPointer) -> String? {
        var type = graph[graph.root]
        if type.kind == .union {
            var reader = BinaryReader(payload)
            guard let branch = try? reader.branch(of: type.children.count) else { return nil }
            type = graph[type.children[branch]]
        }
        return type.kind == .record ? type.name.full : nil
    }

    package func incompatibilities(reading writer: AvroSchema, lenient: Bool, budget: inout WorkBudget)
        throws(InvalidSchema) -> [String]
    {
        try CompatibilityCheck.reasons(reader: graph, writer: writer.graph, budget: &budget)
    }

    package func validate(_ payload: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation) {
        if !isRawBytes { try validator.validate(payload, budget: &budget) }
    }

    package func decode(_ payload: UnsafeRawBufferPointer) throws(Violation) -> String {
        var budget = WorkBudget(payloadBytes: payload.count)
        try validate(payload, budget: &budget)
        return try PayloadDecoder.decode(validated: payload, graph: graph, isRawBytes: isRawBytes)
    }

    package func encode(json: [UInt8], message: String?) throws(Violation) -> [UInt8] {
        try PayloadEncoder.encode(json, graph: graph, isRawBytes: isRawBytes)
    }
}
