import BrokerRuntime
import Messages
import Requests
import Vocabulary

/// SaslHandshake (17): selects the mechanism, for the first authentication or a later one (KIP-368).
struct SaslHandshakeHandler: AnyBrokerHandler {
    let connections: ClientConnections

    static func accesses(of request: SaslHandshakeRequest, version: Int16) -> [Access] { [] }

    func handle(_ request: SaslHandshakeRequest, _ reply: Reply<SaslHandshakeResponse>) {
        guard let connection = connections[reply.context.origin.connection] else {
            return reply.fail(.illegalSaslState)
        }
        connections.authenticator.handshake(request, on: connection, reply)
    }
}

extension SaslHandshakeResponse: ErrorCodeResponse {}
