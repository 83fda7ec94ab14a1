import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// ExpireDelegationToken (40): sets a token's expiry time, or with a negative period deletes it. Source: KIP-48.
struct ExpireDelegationTokenHandler: AnyBrokerHandler {
    typealias Request = ExpireDelegationTokenRequest

    let tokens: TokenService

    /// ACLs do not apply. The controller checks that the sender is the owner or a renewer.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(error, expiresAtMs: TokenService.noTime)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        // Unlike in Kafka, a super user can revoke any token, such as that of a deleted user.
        let revokes =
            request.expiryTimePeriodMs < 0
            && tokens.loop.broker.config.authorizer?.isSuperUser(reply.context.origin.principal) == true
        tokens.changeExpiry(ofToken: request.hmac, for: reply.context, "expire") {
            [loop = tokens.loop] id, principal in
            let owner = revokes ? loop.image.delegationToken(id: id)?.owner : nil
            return .expireToken(id: id, by: owner ?? principal, periodMs: request.expiryTimePeriodMs)
        } completion: {
            reply.send(Self.response($0, expiresAtMs: $1))
        }
    }

    private static func response(_ error: ErrorCode, expiresAtMs: Int64) -> Response {
        Response(errorCode: error.rawValue, expiryTimestampMs: expiresAtMs)
    }
}
