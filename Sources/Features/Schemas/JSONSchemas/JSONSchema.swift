import JSONValues
package import SchemaModel

/// A JSON Schema of draft 4, 6, 7 (the default), 2019-09 or 2020-12.
///
/// `format` and the `content*` keywords are annotations. `$ref` resolves only within the schema and its imports.
package final class JSONSchema: ParsedSchema {
    private let program: Program
    private let title: String?

    package init(text: String, imports: [SchemaImport], isNew: Bool) throws(InvalidSchema) {
        if isNew, text.utf8.count > SchemaLimits.textBytes {
            throw InvalidSchema("The schema is larger than \(SchemaLimits.textBytes) bytes.")
        }
        if imports.reduce(text.utf8.count, { $0 + $1.text.utf8.count }) > SchemaLimits.resolvedBytes {
            throw InvalidSchema(
                "The schema and its references are larger than \(SchemaLimits.resolvedBytes) bytes.")
        }
        program = try Compiler().program(text: text, imports: imports, isNew: isNew)
        title = program.document["title"]?.string
    }

    package var reservedBytes: Int { program.reservedBytes }
    package var unenforced: [String] { program.unenforced }

    package func storedText(normalized: Bool) -> String {
        program.document.text(normalized ? .normalized : .stored)
    }

    package func text(format: String) -> String? { nil }

    package func recordName(of payload: UnsafeRawBufferPointer) -> String? { title }

    package func incompatibilities(reading writer: JSONSchema, lenient: Bool, budget: inout WorkBudget)
        throws(InvalidSchema) -> [String]
    {
        let comparison = Comparison(isLenient: lenient, budget: budget)
        defer { budget = comparison.budget }
        return try comparison.run(writer: writer.program, reader: program).reasons
    }

    package func validate(_ payload: UnsafeRawBufferPointer, budget: inout WorkBudget) throws(Violation) {
        try Validator.validate(JSONTokens.read(payload: payload), with: program, budget: &budget)
    }

    /// It does not validate, so that tools can show a record that violates its schema.
    package func decode(_ payload: UnsafeRawBufferPointer) throws(Violation) -> String {
        if payload.count <= SchemaLimits.decodedBytes {
            let tokens = try JSONTokens.read(payload: payload)
            let text = Value(tokens.root, in: tokens).text(.display)
            if text.utf8.count <= SchemaLimits.decodedBytes { return text }
        }
        throw Violation(overLimit: "the JSON is larger than \(SchemaLimits.decodedBytes) bytes")
    }

    package func encode(json: [UInt8], message: String?) throws(Violation) -> [UInt8] {
        let tokens = try json.span.withUnsafeBytes { bytes throws(Violation) in
            try JSONTokens.read(payload: bytes)
        }
        var budget = WorkBudget(payloadBytes: json.count)
        try Validator.validate(tokens, with: program, budget: &budget)
        return Array(Value(tokens.root, in: tokens).text(.stored).utf8)
    }
}
