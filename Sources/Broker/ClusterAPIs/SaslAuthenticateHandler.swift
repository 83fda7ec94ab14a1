package import BrokerRuntime
package import Messages
package import Requests
package import Vocabulary

/// SaslAuthenticate (36): carries one message of the SASL exchange (KIP-152).
package final class SaslAuthenticateHandler: AnyBrokerHandler {
    private let connections: ClientConnections

    package init(connections: ClientConnections) { self.connections = connections }

    package static func accesses(of request: SaslAuthenticateRequest, version: Int16) -> [Access] { [] }

    package static func errorResponse(to request: SaslAuthenticateRequest, _ error: ErrorCode, version: Int16)
        -> SaslAuthenticateResponse
    {
        var response = SaslAuthenticateResponse()
        response.errorCode = error.rawValue
        response.errorMessage = error == .illegalSaslState ? "No SASL exchange is in progress." : nil
        return response
    }

    package func handle(_ request: SaslAuthenticateRequest, _ reply: Reply<SaslAuthenticateResponse>) {
        guard let connection = connections[reply.context.origin.connection] else {
            return reply.fail(.illegalSaslState)
        }
        connections.authenticator.authenticate(request, on: connection, reply)
    }
}
