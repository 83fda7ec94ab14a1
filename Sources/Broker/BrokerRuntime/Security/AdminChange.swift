package import Metadata
import Vocabulary

/// One change that an admin request asked for, and its outcome.
package struct AdminChange {
    private static let descriptionBytesMax: Int = 4096
    /// These have their own audit lines.
    private static let denials: [ErrorCode] = [
        .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
        .transactionalIdAuthorizationFailed, .delegationTokenAuthorizationFailed,
    ]

    private let access: Access
    private let describe: (ConfigCatalogues) -> String
    private let error: ErrorCode

    /// - Parameters:
    ///   - description: what changes, such as `set retention.ms=1000`. Never a secret. It is evaluated
    ///     only if the change is logged, because one request can fail a million times.
    ///   - error: the code in the response.
    package init(_ access: Access, _ description: @autoclosure @escaping () -> String, error: Int16) {
        self.init(access, error: error) { _ in description() }
    }

    /// For a change of configs, whose definitions say which values may be shown.
    package init(_ access: Access, error: Int16, describe: @escaping (ConfigCatalogues) -> String) {
        self.access = access
        self.describe = describe
        self.error = ErrorCode(rawValue: error) ?? .unknownServerError
    }

    /// - Parameter limit: a caller that can report failures keeps one, so that it applies across requests.
    package static func audit(
        _ changes: [AdminChange], of context: RequestContext, in turn: LoopTurn,
        limit: FailedChangeLimit = FailedChangeLimit(), catalogues: ConfigCatalogues = .core
    ) {
        let (sender, now) = (AuditedSender(context.origin), turn.now.instant)
        for line in limit.takeSummaries(at: now) { turn.emit(.log(line)) }
        for change in changes where !denials.contains(change.error) {
            let isApplied = change.error == ErrorCode.none
            guard isApplied || limit.admit(sender, at: now) else { continue }
            let line = AuditEvent.change.line(
                isApplied ? "Applied an admin change." : "An admin change failed.", from: sender,
                change.fields(apiKey: context.apiKey, catalogues))
            turn.emit(.log(line))
        }
    }

    private func fields(apiKey: Int16, _ catalogues: ConfigCatalogues) -> [(key: String, value: String)] {
        let name = AuditEvent.shortened(access.resource.name.text)
        return AuditEvent.fields(apiKey: apiKey, access.operation, access.resource.type, name: name) + [
            ("change", AuditEvent.shortened(describe(catalogues), bytesMax: Self.descriptionBytesMax)),
            ("outcome", error == .none ? "OK" : error.name),
        ]
    }
}
