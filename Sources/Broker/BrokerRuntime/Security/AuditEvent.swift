import Vocabulary

/// The kinds of entry in the audit log. An entry is a log line with the field `audit`.
package enum AuditEvent: String, Sendable {
    case authenticationFailure = "authentication.failure"
    case denial
    case change
    /// A peer that `allow.plaintext` has let in.
    case plaintext

    package static let field: String = "audit"

    package func line(
        _ message: String, principal: Principal?, address: String, listener: String,
        _ fields: [(key: String, value: String)] = []
    ) -> LogLine {
        var sender: [(key: String, value: String)] = [(Self.field, rawValue)]
        if let principal { sender.append(("principal", principal.name.text)) }
        sender += [("peer", address), ("listener", listener)]
        return LogLine(self == .change ? .info : .warning, message, sender + fields)
    }
}
