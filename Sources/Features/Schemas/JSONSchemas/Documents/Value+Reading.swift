import JSONValues
import SchemaModel

extension JSONTokens {
    static func read(payload: UnsafeRawBufferPointer) throws(Violation) -> JSONTokens {
        do { return try JSONTokens(payload, syntax: Syntax(depthMax: SchemaLimits.depth)) } catch {
            throw error.isOverLimit ? Violation(overLimit: error.clause) : Violation(error.clause)
        }
    }
}

extension JSON.SyntaxError {
    fileprivate var clause: String { "the JSON has \(reason) at line \(line), column \(column)" }
}

extension Value {
    /// Confluent ignores what follows a schema, and stores `NaN` and the infinities as strings.
    init(schema: String, called name: String) throws(InvalidSchema) {
        let syntax = JSONTokens.Syntax(depthMax: SchemaLimits.depth, ignoresTrailingText: true)
        do {
            let tokens = try schema.utf8Span.span.withUnsafeBytes { bytes throws(JSON.SyntaxError) in
                try JSONTokens(bytes, syntax: syntax)
            }
            self.init(tokens.root, in: tokens, quotesNonFinite: true)
        } catch {
            throw InvalidSchema("Cannot parse \(name): \(error.clause).")
        }
    }

    init(_ token: JSONToken, in tokens: JSONTokens, quotesNonFinite: Bool = false) {
        func child(_ index: Int) -> Value {
            Value(tokens.child(index, of: token), in: tokens, quotesNonFinite: quotesNonFinite)
        }
        switch token.kind {
        case .null: self = .null
        case .false, .true: self = .bool(token.kind == .true)
        case .integer, .decimal: self = .number(Decimal(literal: tokens.bytes(of: token)))
        case .nonFinite:
            let number = tokens.double(of: token)
            let text = number.isNaN ? "NaN" : number < 0 ? "-Infinity" : "Infinity"
            self = quotesNonFinite ? .string(text) : .nonFinite(text)
        case .string: self = .string(tokens.text(of: token))
        case .array: self = .array((0..<token.count).map(child))
        case .object:
            self = .object(
                Object((0..<token.count).map { (tokens.text(of: tokens.name($0, of: token)), child($0)) }))
        }
    }
}

extension JSONToken {
    /// Never `integer`, whose meaning depends on the draft.
    var type: ValueType {
        switch kind {
        case .null: .null
        case .false, .true: .boolean
        case .integer, .decimal, .nonFinite: .number
        case .string: .string
        case .array: .array
        case .object: .object
        }
    }
}
