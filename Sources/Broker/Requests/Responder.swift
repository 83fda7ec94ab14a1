package import BrokerRuntime
package import Metadata

/// The reply path of one loop. Takes a response to its target, wherever that is.
package final class Responder {
    let turn: LoopTurn
    /// For the audit lines of config changes.
    let catalogues: ConfigCatalogues
    private let connections: ClientConnections?

    /// - Parameter connections: nil on the control and quorum loops.
    package init(turn: LoopTurn, catalogues: ConfigCatalogues, connections: ClientConnections? = nil) {
        self.turn = turn
        self.catalogues = catalogues
        self.connections = connections
    }

    /// - Returns: false if the request did not come from a connection of this loop.
    func closeConnection(of context: RequestContext) -> Bool {
        guard case .connection(let id, _) = context.target, let connections, connections.loopID == id.loop
        else {
            return false
        }
        if let connection = connections[id] { turn.close(connection) }
        return true
    }

    package func send(_ response: EncodedResponse, for context: RequestContext) {
        switch context.target {
        case .caller(let callback): turn.emit(.post(callback.mail(response)))
        case .connection(let id, let sequence):
            guard let connections, connections.loopID == id.loop else {
                return turn.emit(
                    .post(Mail(RoutedResponse(response: response, context: context), to: id.loop)))
            }
            guard let connection = connections[id] else { return connections.count(context, response.errors) }
            guard !response.isTooLarge else {
                return connections.reject(
                    connection, "Closed a connection whose response would be too large.",
                    [("api.key", "\(context.apiKey)"), ("answer.bytes.max", "\(EncodedResponse.bytesMax)")])
            }
            var response = response
            if connection.client.quotas != nil {
                connections.quotas.reconcile(&response, context, on: connection)
            }
            response.frame.withUnsafeBytes { connection.queue(for: sequence).append($0) }
            connections.complete(
                context, sequence, on: connection, bytes: response.frame.count, response.errors)
        }
    }
}

/// Another loop's response to a request from one of the receiver's connections.
package struct RoutedResponse: LoopMessage {
    package let response: EncodedResponse
    package let context: RequestContext
}
