extension JSON {
    /// For text that Confluent's registry accepts: see `JSONTokens`. A fraction beyond `Double` is infinite.
    package static func parseLeniently(
        _ text: [UInt8], depthMax: Int = depthMax, allowsComments: Bool = false
    )
        throws(SyntaxError) -> JSON
    {
        // `parse` does not count an empty container as a level, and all that it accepts must pass.
        let syntax = JSONTokens.Syntax(depthMax: depthMax + 1, allowsComments: allowsComments)
        let tokens = try text.span.withUnsafeBytes { bytes throws(SyntaxError) in
            try JSONTokens(bytes, syntax: syntax)
        }
        return JSON(tokens)
    }

    package init(_ tokens: JSONTokens) { self.init(tokens.root, in: tokens) }

    private init(_ token: JSONToken, in tokens: JSONTokens) {
        func child(_ index: Int) -> JSON { JSON(tokens.child(index, of: token), in: tokens) }
        switch token.kind {
        case .null: self = .null
        case .false, .true: self = .bool(token.kind == .true)
        case .integer:
            self = Int64(tokens.text(of: token)).map(JSON.int) ?? .bigInteger(tokens.text(of: token))
        case .decimal, .nonFinite: self = .number(tokens.double(of: token))
        case .string: self = .string(tokens.text(of: token))
        case .array: self = .array((0..<token.count).map(child))
        case .object:
            self = .object((0..<token.count).map { (tokens.text(of: tokens.name($0, of: token)), child($0)) })
        }
    }
}
