import Client

extension APIError {
    /// Converts a broker's refusal of an admin operation.
    static func about<Value>(_ subject: String, _ body: () throws -> Value) throws -> Value {
        do { return try body() } catch ClientError.broker(let code, let message) {
            throw APIError(code, message, about: subject)
        }
    }
}
