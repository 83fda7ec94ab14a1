import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// DescribeDelegationToken (41). The response holds each token's HMAC, so seeing a token is as good as owning it.
/// Source: KIP-48, KIP-373.
struct DescribeDelegationTokenHandler: AnyBrokerHandler {
    typealias Request = DescribeDelegationTokenRequest

    let tokens: TokenService

    /// `handle` leaves out the tokens that the sender may not see.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let origin = reply.context.origin
        if let error = tokens.refusal(for: origin) { return reply.fail(error) }
        let named = request.owners.map { owners in
            Set(owners.map { PrincipalParts(type: $0.principalType, name: $0.principalName).text.exact })
        }
        let permissions = tokens.loop.permissions(for: reply.context)
        let visible = tokens.loop.image.credentials.tokens { token in
            let principals = token.principals
            if let named, !principals.contains(where: named.contains) { return false }
            return principals.contains(origin.principal.name)
                || permissions.allows(Access(.describe, .delegationToken(token.id.exact)))
                || permissions.allows(Access(.describeTokens, .user(token.owner.exact)))
        }
        let response = Response(tokens: visible.map { describe($0, version: reply.version) })
        reply.send(response, ifTooLarge: .policyViolation)
    }

    private func describe(_ token: DelegationToken, version: Int16) -> Response.DescribedDelegationToken {
        let (owner, requester) = (PrincipalParts(token.owner), PrincipalParts(token.requester))
        var entry = Response.DescribedDelegationToken(principalType: owner.type, principalName: owner.name)
        if version >= 3 {
            entry.tokenRequesterPrincipalType = requester.type
            entry.tokenRequesterPrincipalName = requester.name
        }
        entry.issueTimestamp = token.issuedAtMs
        entry.expiryTimestamp = token.expiresAtMs
        entry.maxTimestamp = token.maxAtMs
        (entry.tokenId, entry.hmac) = (token.id, tokens.hmac(ofToken: token.id))
        entry.renewers = token.renewers.map { principal in
            let parts = PrincipalParts(principal)
            return Response.DescribedDelegationTokenRenewer(
                principalType: parts.type, principalName: parts.name)
        }
        return entry
    }
}

extension DescribeDelegationTokenResponse: ErrorCodeResponse {}
