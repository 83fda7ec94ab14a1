package import BrokerRuntime
package import Messages
import Metadata
package import Requests
package import Replicas
package import Vocabulary

/// RenewDelegationToken (39): extends a token, at most to its maximum lifetime. Source: KIP-48.
package final class RenewDelegationTokenHandler: AnyBrokerHandler {
    package typealias Request = RenewDelegationTokenRequest

    private let tokens: TokenService

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        tokens = TokenService(loop: loop, controller: controller)
    }

    /// ACLs do not apply. The controller checks that the sender is the owner or a renewer.
    package static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    package static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16)
        -> RenewDelegationTokenResponse
    {
        response(error, expiresAtMs: TokenService.noTime)
    }

    package func handle(_ request: Request, _ reply: Reply<RenewDelegationTokenResponse>) {
        tokens.changeExpiry(ofToken: request.hmac, for: reply.context, "renew") { id, principal in
            .renewToken(id: id, by: principal, periodMs: request.renewPeriodMs)
        } completion: {
            reply.send(Self.response($0, expiresAtMs: $1))
        }
    }

    private static func response(_ error: ErrorCode, expiresAtMs: Int64) -> RenewDelegationTokenResponse {
        var response = RenewDelegationTokenResponse()
        (response.errorCode, response.expiryTimestampMs) = (error.rawValue, expiresAtMs)
        return response
    }
}
