package import Loops
package import Messages
import Metadata
package import Requests
package import Upkeep
package import Vocabulary

/// ExpireDelegationToken (40): sets a token's expiry time, or with a negative period deletes it. Source: KIP-48.
package final class ExpireDelegationTokenHandler: AnyBrokerHandler {
    package typealias Request = ExpireDelegationTokenRequest

    private let tokens: TokenService

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        tokens = TokenService(loop: loop, controller: controller)
    }

    /// ACLs do not apply. The controller checks that the sender is the owner or a renewer.
    package static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    package static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16)
        -> ExpireDelegationTokenResponse
    {
        response(error, expiresAtMs: TokenService.noTime)
    }

    package func handle(_ request: Request, _ reply: Reply<ExpireDelegationTokenResponse>) {
        tokens.changeExpiry(ofToken: request.hmac, for: reply.context, "expire") { id, principal in
            .expireToken(id: id, by: principal, periodMs: request.expiryTimePeriodMs)
        } completion: {
            reply.send(Self.response($0, expiresAtMs: $1))
        }
    }

    private static func response(_ error: ErrorCode, expiresAtMs: Int64) -> ExpireDelegationTokenResponse {
        var response = ExpireDelegationTokenResponse()
        (response.errorCode, response.expiryTimestampMs) = (error.rawValue, expiresAtMs)
        return response
    }
}
