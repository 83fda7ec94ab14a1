import Metadata
import Vocabulary

/// One change that an admin request asked for, and its outcome.
package struct AdminChange: Sendable {
    private static let descriptionBytesMax: Int = 4096
    /// Per request. Successful changes are limited by the work that they take, but failures cost nothing.
    private static let failuresMax: Int = 100
    /// These have their own audit lines.
    private static let denials: [ErrorCode] = [
        .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
        .transactionalIdAuthorizationFailed, .delegationTokenAuthorizationFailed,
    ]

    private let access: Access
    private let description: String
    private let error: ErrorCode

    /// - Parameters:
    ///   - description: what changes, such as `set retention.ms=1000`. Never a secret.
    ///   - error: the code in the response.
    package init(_ access: Access, _ description: String, error: Int16) {
        self.access = access
        self.description = description
        self.error = ErrorCode(rawValue: error) ?? .unknownServerError
    }

    package static func audit(_ changes: [AdminChange], of context: RequestContext, in turn: LoopTurn) {
        func log(_ message: String, _ fields: [(key: String, value: String)]) {
            let origin = context.origin
            let line = AuditEvent.change.line(
                message, principal: origin.principal, address: origin.address, listener: origin.listener,
                fields)
            turn.emit(.log(line))
        }
        var failures = 0
        for change in changes where !denials.contains(change.error) {
            if change.error != .none { failures += 1 }
            guard change.error == .none || failures <= failuresMax else { continue }
            log(
                change.error == .none ? "Applied an admin change." : "An admin change failed.",
                change.fields(apiKey: context.apiKey))
        }
        if failures > failuresMax {
            log(
                "More admin changes failed than the audit log lists.",
                [("count", "\(failures - failuresMax)")])
        }
    }

    private func fields(apiKey: Int16) -> [(key: String, value: String)] {
        let name = AuditEvent.shortened(access.resource.name.text)
        return AuditEvent.fields(apiKey: apiKey, access.operation, access.resource.type, name: name) + [
            ("change", AuditEvent.shortened(description, bytesMax: Self.descriptionBytesMax)),
            ("outcome", error == .none ? "OK" : error.name),
        ]
    }
}
