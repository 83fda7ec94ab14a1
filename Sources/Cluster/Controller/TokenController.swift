import Configuration
import CoreProperties
package import Metadata
package import Vocabulary

/// Decides the commands about delegation tokens (KIP-48, KIP-373), by the controller's clock and configuration.
struct TokenController {
    let configs: EffectiveConfigs
    let nowMs: Int64

    private var credentials: Credentials { configs.image.credentials }

    func create(_ id: String, owner: String, requester: String, renewers: [String], _ maxLifetimeMs: Int64)
        throws(MetadataError) -> MetadataDecision
    {
        if let existing = credentials.token(id: id) {
            // The same command again, after its response was lost.
            guard existing.owner.exact == owner.exact, existing.requester.exact == requester.exact else {
                throw MetadataError(.duplicateResource, "The token id is in use. Retry the request.")
            }
            return MetadataDecision(reply: .security(.token(existing)))
        }
        guard renewers.count <= SecurityLimits.renewersPerToken else {
            throw MetadataError(
                .invalidRequest, "A token can have at most \(SecurityLimits.renewersPerToken) renewers.")
        }
        for name in [id, owner, requester] {
            try SecurityLimits.checkLength(of: name, "principal or token id")
        }
        try SecurityLimits.checkLength(of: renewers.joined(), "list of renewers")
        if credentials.tokenCount >= SecurityLimits.tokens {
            throw SecurityLimits.exceeded(SecurityLimits.tokens, "delegation tokens")
        }
        if credentials.tokenCount(requestedBy: requester) >= SecurityLimits.tokensPerRequester {
            throw SecurityLimits.exceeded(
                SecurityLimits.tokensPerRequester, "delegation tokens per requester")
        }
        let maxAtMs = time(after: limited(maxLifetimeMs, by: NodeProperties.delegationTokenMaxLifetimeMs))
        return store(
            DelegationToken(
                id: id, owner: owner, requester: requester, renewers: renewers, issuedAtMs: nowMs,
                expiresAtMs: min(maxAtMs, time(after: limited(0, by: Self.renewalLimit))), maxAtMs: maxAtMs))
    }

    func renew(_ id: String, by principal: String, _ periodMs: Int64) throws(MetadataError)
        -> MetadataDecision
    {
        var token = try find(id)
        try checkNotExpired(token)
        try check(principal, mayRenew: token)
        token.expiresAtMs = min(token.maxAtMs, time(after: limited(periodMs, by: Self.renewalLimit)))
        return store(token)
    }

    func expire(_ id: String, by principal: String, _ periodMs: Int64) throws(MetadataError)
        -> MetadataDecision
    {
        var token = try find(id)
        try check(principal, mayRenew: token)
        if periodMs < 0 {
            token.expiresAtMs = nowMs
            return MetadataDecision(
                records: [.delegationTokenDeleted(id: id)], reply: .security(.token(token)))
        }
        try checkNotExpired(token)
        token.expiresAtMs = min(token.maxAtMs, time(after: periodMs))
        return store(token)
    }

    private static let renewalLimit: Setting<Int64> = NodeProperties.delegationTokenExpiryTimeMs

    private func store(_ token: DelegationToken) -> MetadataDecision {
        MetadataDecision(records: [.delegationTokenSet(token)], reply: .security(.token(token)))
    }

    private func find(_ id: String) throws(MetadataError) -> DelegationToken {
        guard let token = credentials.token(id: id) else {
            throw MetadataError(.delegationTokenNotFound, "The delegation token does not exist.")
        }
        return token
    }

    private func checkNotExpired(_ token: DelegationToken) throws(MetadataError) {
        if token.expiresAtMs < nowMs {
            throw MetadataError(
                .delegationTokenExpired, "The delegation token has expired. Create a new one.")
        }
    }

    /// As in Kafka, having requested a token for another owner is not enough.
    private func check(_ principal: String, mayRenew token: DelegationToken) throws(MetadataError) {
        guard ([token.owner] + token.renewers).contains(where: { $0.exact == principal.exact }) else {
            throw MetadataError(
                .delegationTokenOwnerMismatch, "Only the owner and the renewers may renew or expire a token.")
        }
    }

    /// A period of zero or less asks for the configured limit.
    private func limited(_ periodMs: Int64, by setting: Setting<Int64>) -> Int64 {
        let limit = configs[setting]
        return periodMs > 0 ? min(periodMs, limit) : limit
    }

    private func time(after periodMs: Int64) -> Int64 {
        let (sum, overflow) = nowMs.addingReportingOverflow(periodMs)
        return overflow ? .max : sum
    }
}

extension Controller {
    /// The records that remove expired delegation tokens, at most one batch of them.
    package func removeExpiredTokens(at now: Timestamp, history: ClockHistory = .steady) -> [MetadataRecord] {
        image.credentials.tokens {
            $0.expiresAtMs < history.deletionTime(for: $0.issuedAtMs, at: now).milliseconds
        }
        .prefix(Self.recordsPerBatchMax).map { .delegationTokenDeleted(id: $0.id) }
    }
}
