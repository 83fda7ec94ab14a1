package import BrokerRuntime
package import Messages
package import Requests
package import Vocabulary

/// SaslHandshake (17): selects the mechanism, for the first authentication or a later one (KIP-368).
package final class SaslHandshakeHandler: AnyBrokerHandler {
    private let connections: ClientConnections

    package init(connections: ClientConnections) { self.connections = connections }

    package static func accesses(of request: SaslHandshakeRequest, version: Int16) -> [Access] { [] }

    package static func errorResponse(to request: SaslHandshakeRequest, _ error: ErrorCode, version: Int16)
        -> SaslHandshakeResponse
    {
        var response = SaslHandshakeResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: SaslHandshakeRequest, _ reply: Reply<SaslHandshakeResponse>) {
        guard let connection = connections[reply.context.origin.connection] else {
            return reply.fail(.illegalSaslState)
        }
        connections.authenticator.handshake(request, on: connection, reply)
    }
}
