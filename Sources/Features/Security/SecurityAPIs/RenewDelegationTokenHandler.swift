import BrokerRuntime
import Messages
import Metadata
import Requests
import Vocabulary

/// RenewDelegationToken (39): extends a token, at most to its maximum lifetime. Source: KIP-48.
struct RenewDelegationTokenHandler: AnyBrokerHandler {
    typealias Request = RenewDelegationTokenRequest

    let tokens: TokenService

    /// ACLs do not apply. The controller checks that the sender is the owner or a renewer.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(error, expiresAtMs: TokenService.noTime)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        tokens.changeExpiry(ofToken: request.hmac, for: reply.context, "renew") { id, principal in
            .renewToken(id: id, by: principal, periodMs: request.renewPeriodMs)
        } completion: {
            reply.send(Self.response($0, expiresAtMs: $1))
        }
    }

    private static func response(_ error: ErrorCode, expiresAtMs: Int64) -> Response {
        Response(errorCode: error.rawValue, expiryTimestampMs: expiresAtMs)
    }
}
