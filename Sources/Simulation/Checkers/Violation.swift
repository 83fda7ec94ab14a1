/// A rule that a replica or a response breaks.
package struct Violation: Error {
    package let rule: String
    package let details: String

    init(_ rule: String, _ details: String) {
        self.rule = rule
        self.details = details
    }
}

extension World {
    /// Fails the run if `body` finds a violation.
    func check(_ subject: @autoclosure () -> String, _ body: () throws(Violation) -> Void) {
        do { try body() } catch { fail(error.rule, "\(subject()): \(error.details)") }
    }
}
