import AvroSchemas
import SchemaModel

/// The tests write JSON with single quotes.
func json(_ text: String) -> String { String(text.map { $0 == "'" ? "\"" : $0 }) }

func parse(_ text: String, imports: [String] = [], isNew: Bool = true) throws(InvalidSchema) -> AvroSchema {
    try AvroSchema(
        text: json(text), imports: imports.map { SchemaImport(name: "other", text: json($0)) }, isNew: isNew)
}

/// The fields are named f0, f1 and so on. Other attributes can follow each type.
func record(_ types: String..., name: String = "R") -> String {
    let fields = types.enumerated().map { "{'name':'f\($0)','type':\($1)}" }
    return "{'type':'record','name':'\(name)','fields':[\(fields.joined(separator: ","))]}"
}

func fixed(_ name: String = "F", size: Int = 2, _ attributes: String = "") -> String {
    "{'type':'fixed','name':'\(name)','size':\(size)\(attributes)}"
}

func enumeration(_ symbols: String, _ attributes: String = "") -> String {
    "{'type':'enum','name':'E','symbols':[\(symbols)]\(attributes)}"
}

func array(of items: String) -> String { "{'type':'array','items':\(items)}" }

func map(of values: String) -> String { "{'type':'map','values':\(values)}" }

extension AvroSchema {
    func violation(_ payload: [UInt8]) -> String? {
        var budget = WorkBudget(payloadBytes: payload.count)
        do { try payload.withUnsafeBytes { try validate($0, budget: &budget) } } catch { return "\(error)" }
        return nil
    }

    func decoded(_ payload: [UInt8]) throws -> String { try payload.withUnsafeBytes { try decode($0) } }

    func encoded(_ text: String) throws(Violation) -> [UInt8] {
        try encode(json: Array(json(text).utf8), message: nil)
    }

    func reasons(reading writer: AvroSchema, steps: Int = SchemaLimits.compatibilitySteps) throws -> [String]
    {
        var budget = WorkBudget(steps: steps)
        return try incompatibilities(reading: writer, lenient: false, budget: &budget)
    }
}
