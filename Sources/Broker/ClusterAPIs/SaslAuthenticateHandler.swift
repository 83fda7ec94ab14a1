import BrokerRuntime
import Messages
import Requests
import Vocabulary

/// SaslAuthenticate (36): carries one message of the SASL exchange (KIP-152).
struct SaslAuthenticateHandler: AnyBrokerHandler {
    let connections: ClientConnections

    static func accesses(of request: SaslAuthenticateRequest, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: SaslAuthenticateRequest, _ error: ErrorCode, version: Int16)
        -> SaslAuthenticateResponse
    {
        SaslAuthenticateResponse(
            errorCode: error.rawValue,
            errorMessage: error == .illegalSaslState ? "No SASL exchange is in progress." : nil)
    }

    func handle(_ request: SaslAuthenticateRequest, _ reply: Reply<SaslAuthenticateResponse>) {
        guard let connection = connections[reply.context.origin.connection] else {
            return reply.fail(.illegalSaslState)
        }
        connections.authenticator.authenticate(request, on: connection, reply)
    }
}
