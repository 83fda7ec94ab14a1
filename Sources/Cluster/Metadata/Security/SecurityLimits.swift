package import Vocabulary

/// Every broker keeps all ACLs, quotas and credentials in memory, and the controller decides on the thread that also
/// sends heartbeats. These limits bound both. docs/reference/limits.md lists them.
package enum SecurityLimits {
    package static let acls: Int = 100_000
    package static let quotaEntities: Int = 100_000
    package static let scramUsers: Int = 100_000
    package static let tokens: Int = 20_000
    /// Creating a token needs no permission, so one user must not be able to use up `tokens`.
    package static let tokensPerRequester: Int = 5_000
    package static let renewersPerToken: Int = 32
    /// Of a resource name, principal, host, user name, client id or salt. Also bounds the depth of `PrefixTree`.
    package static let nameBytes: Int = 1024
    /// Of ACLs, filters, quota entities or users in one request.
    package static let itemsPerRequest: Int = MetadataDecision.recordsPerBatchMax
    /// Comparisons of a filter with an ACL in one DeleteAcls request.
    package static let aclComparisons: Int = 1_000_000
    /// Of the names in the ACLs that one DeleteAcls request matches.
    package static let deletedACLBytes: Int = 1 << 20
    /// Kafka's range.
    package static let scramIterations: ClosedRange<Int32> = 4096...16384

    package static func checkItemCount(_ count: Int) throws(MetadataError) {
        guard count > itemsPerRequest else { return }
        throw MetadataError(
            .policyViolation,
            "The request has \(count) items; the limit is \(itemsPerRequest). Split it into smaller requests."
        )
    }

    /// For quoting a client's text in an error message, which must fit a protocol string.
    package static func shortened(_ text: String) -> String {
        text.utf8.count > nameBytes
            ? String(decoding: text.utf8.prefix(nameBytes), as: UTF8.self) + "..." : text
    }

    package static func checkLength(of text: String, _ what: String, _ code: ErrorCode = .invalidRequest)
        throws(MetadataError)
    {
        guard text.utf8.count > nameBytes else { return }
        throw MetadataError(code, "The \(what) is longer than \(nameBytes) bytes.")
    }

    package static func exceeded(_ limit: Int, _ what: String) -> MetadataError {
        MetadataError(.policyViolation, "The limit of \(limit) \(what) is reached. Delete unused ones first.")
    }
}
