package import RemoteLog
package import Vocabulary

/// What clients are told once the original has deleted restored records. Clients retry KAFKA_STORAGE_ERROR silently and
/// without end, but report this error.
package enum ExpiredLease {
    package static let code: ErrorCode = .policyViolation
    package static let message: String =
        "The lease of this restored cluster has expired, and the original cluster has deleted its records. Restore into a new cluster."
}

extension RemoteIO {
    package var hasExpiredLease: Bool { storage.counters.expiredSource != nil }

    /// Whether the elected replicas that fail to download their logs will never lead.
    package var hasLostDownloads: Bool { hasExpiredLease && storage.counters.downloadProblem != nil }

    package func isCausedByExpiredLease(_ error: RemoteError) -> Bool { error.isDataLoss && hasExpiredLease }

    package func clientError(for error: RemoteError) -> ErrorCode {
        isCausedByExpiredLease(error) ? ExpiredLease.code : error.code
    }
}
