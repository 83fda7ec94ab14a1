package struct ValidatedToken: Equatable, Sendable {
    package let subject: String
    /// Always later than the time of validation.
    package let expiresAtMs: Int64

    package init(subject: String, expiresAtMs: Int64) {
        (self.subject, self.expiresAtMs) = (subject, expiresAtMs)
    }
}

/// Implemented in `Principals`, so that clients need no JSON parser.
package protocol BearerTokenValidator: Sendable {
    func validate(_ token: String, nowMs: Int64) throws(SASLFailure) -> ValidatedToken
}
