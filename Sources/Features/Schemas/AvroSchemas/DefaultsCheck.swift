import JSONValues
import SchemaModel
import Vocabulary

/// Checks the defaults of fields as Java Avro does: any string passes for an enum or a fixed, and a union's
/// default may match any branch.
struct DefaultsCheck {
    private let graph: TypeGraph
    /// Trying the branches of nested unions can take exponential time.
    private var budget: WorkBudget = WorkBudget(steps: 2_000_000)
    private var path: SchemaPath = .root

    static func run(on types: Range<Int>, in graph: TypeGraph, paths: [Int: SchemaPath]) throws(InvalidSchema)
    {
        var check = DefaultsCheck(graph: graph)
        for index in types {
            let record = graph[index]
            for (position, field) in record.fields.enumerated() {
                check.path = .inside(paths[index] ?? .root, "fields/\(position)/default")
                guard let value = field.defaultValue, try !check.matches(value, field.type) else { continue }
                throw check.path.locate(
                    "The default of field \(quoted(field.name)) in \(record.summary) does not match its type, \(graph[field.type].summary)."
                )
            }
        }
    }

    private mutating func matches(_ value: JSON, _ type: Int) throws(InvalidSchema) -> Bool {
        try spend(1)
        switch (graph[type].kind, value) {
        case (.null, .null), (.boolean, .bool), (.long, .int): return true
        case (.int, .int(let number)): return Int32(exactly: number) != nil
        case (.float, _), (.double, _): return value.number != nil
        case (.string, .string), (.bytes, .string), (.enum, .string), (.fixed, .string): return true
        case (.array, .array(let items)):
            for item in items where try !matches(item, graph[type].children[0]) { return false }
            return true
        case (.map, .object(let members)):
            for (_, item) in members where try !matches(item, graph[type].children[0]) { return false }
            return true
        case (.union, _):
            for branch in graph[type].children where try matches(value, branch) { return true }
            return false
        case (.record, .object(let members)):
            let fields = graph[type].fields
            try spend(fields.count)
            var missing = fields.count { $0.defaultValue == nil }
            for (name, item) in members {
                try spend(1 + name.utf8.count / 32)
                guard let position = graph[type].positions[name] else { continue }
                guard try matches(item, fields[position].type) else { return false }
                if fields[position].defaultValue == nil { missing -= 1 }
            }
            return missing == 0
        default: return false
        }
    }

    private mutating func spend(_ steps: Int) throws(InvalidSchema) {
        guard budget.spend(steps) else { throw path.locate("Checking the defaults exceeded its work limit.") }
    }
}
