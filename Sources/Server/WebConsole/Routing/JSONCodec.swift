import JSONValues

/// Reads request bodies, within limits.
enum JSONCodec {
    private static let depthMax: Int = JSON.depthMax
    /// A value takes a hundred times the memory of its shortest text.
    static let valuesMax: Int = 200_000

    static func parse(_ text: [UInt8]) throws(APIError) -> JSON {
        if text.isEmpty { throw APIError(400, "INVALID_JSON", "The request needs a JSON body.") }
        var syntax: JSONTokens.Syntax = JSONTokens.Syntax(depthMax: depthMax)
        syntax.isLossless = true
        let tooLarge: APIError = APIError(
            413, "BODY_TOO_LARGE", "The body has more than \(valuesMax) values. Send fewer at once.")
        let tokens: JSONTokens
        do {
            tokens = try text.span.withUnsafeBytes { bytes throws(JSON.SyntaxError) in
                try JSONTokens(bytes, syntax: syntax)
            }
        } catch {
            let reason: String = "\(error.reason) at line \(error.line), column \(error.column)"
            throw error.limit == .depth
                ? APIError(400, "BODY_TOO_DEEP", "The body is nested more than \(depthMax) levels deep.")
                : error.limit == .size
                    ? tooLarge
                    : APIError(400, "INVALID_JSON", "The body is not JSON in UTF-8: it has \(reason).")
        }
        guard tokens.valueCount <= valuesMax else { throw tooLarge }
        guard !tokens.hasNonFinite else {
            throw APIError(400, "INVALID_JSON", "The body is not JSON: it has NaN or Infinity.")
        }
        return JSON(tokens)
    }
}
