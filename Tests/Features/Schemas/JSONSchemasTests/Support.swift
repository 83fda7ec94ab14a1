import JSONSchemas
import SchemaModel

// The tests write JSON with single quotes.

let draft4: String = "'$schema':'http://json-schema.org/draft-04/schema#'"
let draft2019: String = "'$schema':'https://json-schema.org/draft/2019-09/schema'"
let draft2020: String = "'$schema':'https://json-schema.org/draft/2020-12/schema'"

func json(_ text: String) -> String {
    String(decoding: text.utf8.map { $0 == 0x27 ? 0x22 : $0 }, as: UTF8.self)
}

func parse(_ text: String, imports: KeyValuePairs<String, String> = [:], isNew: Bool = true) throws
    -> JSONSchema
{
    try JSONSchema(
        text: json(text), imports: imports.map { SchemaImport(name: $0, text: json($1)) }, isNew: isNew)
}

/// Definitions that each use the next one in place of `NEXT`.
func chain(of length: Int, _ link: String) -> String {
    let links = (0..<length).map { "'\($0)':" + link.replacing("NEXT", with: "{'$ref':'#/$defs/\($0 + 1)'}") }
    return "{'$ref':'#/$defs/0','$defs':{\(links.joined(separator: ",")),'\(length)':true}}"
}

extension JSONSchema {
    /// Empty if the payload is valid.
    func violation(_ text: String) -> String { violation(Array(json(text).utf8)) }

    func violation(_ payload: [UInt8]) -> String {
        var budget = WorkBudget(payloadBytes: payload.count)
        do { try payload.withUnsafeBytes { try validate($0, budget: &budget) } } catch { return "\(error)" }
        return ""
    }

    /// Nil unless validation reaches a limit.
    func limit(_ text: String, steps: Int = 100_000) -> String? {
        var budget = WorkBudget(steps: steps)
        let payload = Array(json(text).utf8)
        do {
            try payload.span.withUnsafeBytes { bytes throws(Violation) in try validate(bytes, budget: &budget)
            }
        } catch {
            return error.isOverLimit ? error.reason : nil
        }
        return nil
    }

    func reasons(
        reading writer: JSONSchema, lenient: Bool = false, steps: Int = SchemaLimits.compatibilitySteps
    ) throws -> [String] {
        var budget = WorkBudget(steps: steps)
        return try incompatibilities(reading: writer, lenient: lenient, budget: &budget)
    }
}
