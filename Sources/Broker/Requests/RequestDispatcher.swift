package import BrokerRuntime
import Messages
package import Partitions
import Vocabulary
package import Wire

/// Takes a data loop's requests from the frame to the handler: decode, authorize, route.
package final class RequestDispatcher {
    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private let services: EndpointServices
    private let local: LocalHandlers
    /// By `LoopCounters.index(ofAPI:)`.
    private var endpoints: [(any APIEndpoint)?] = []
    private var inPlace: [any InPlaceHandler] = []

    package init(loop: LoopEnvironment, connections: ClientConnections, peers: PeerConnections) {
        self.loop = loop
        self.connections = connections
        let responder = Responder(
            turn: loop.turn, catalogues: loop.broker.config.catalogues, connections: connections)
        services = EndpointServices(
            loop: loop, responder: responder, peers: peers, coordinatorWaits: CoordinatorWaits(loop: loop))
        local = LocalHandlers(responder: responder)
    }

    // MARK: - Registration

    package func register<Handler: APIHandler>(_ handler: Handler) {
        local.register(handler)
        add(RoutingEndpoint<Handler>(handler: handler, home: loop.id, services))
    }

    /// For an API whose handler is on the control or quorum loop.
    package func register<Handler: APIHandler>(_ type: Handler.Type, on home: LoopID) {
        add(RoutingEndpoint<Handler>(handler: nil, home: home, services))
    }

    package func register<Handler: InPlaceHandler>(inPlace handler: Handler) {
        inPlace.append(handler)
        add(InPlaceEndpoint(handler, services))
    }

    private func add(_ endpoint: any APIEndpoint) {
        let index = LoopCounters.index(ofAPI: endpoint.api.key)
        while endpoints.count <= index { endpoints.append(nil) }
        invariant(endpoints[index] == nil, "API \(index) has two handlers")
        endpoints[index] = endpoint
    }

    private func endpoint(of apiKey: Int16) -> (any APIEndpoint)? {
        let index = LoopCounters.index(ofAPI: apiKey)
        return endpoints.indices.contains(index) ? endpoints[index] : nil
    }

    // MARK: - Requests from connections

    /// A malformed request closes the connection, as in Kafka: there is nothing to respond to.
    func dispatch(_ frame: UnsafeMutableRawBufferPointer, from connection: BrokerConnection) {
        do throws(WireError) {
            try decode(frame, from: connection)
        } catch {
            connections.reject(
                connection, "Closed a connection that sent a malformed request.",
                [("reason", error.description)])
        }
    }

    func flush() { for handler in inPlace { handler.flush() } }

    private func decode(_ frame: UnsafeMutableRawBufferPointer, from connection: BrokerConnection)
        throws(WireError)
    {
        var at = 0
        let apiKey = try readInt16(frame.bytes, &at, "apiKey")
        let version = try readInt16(frame.bytes, &at, "apiVersion")
        let correlationID = try readInt32(frame.bytes, &at, "correlationId")
        guard let endpoint = endpoint(of: apiKey),
            !connection.isOnControllerListener || ControllerListener.serves(apiKey)
        else {
            noteClientID(in: frame, at: at, of: connection)
            return connections.reject(
                connection, "Closed a connection that requested an unsupported API.",
                [("api.key", "\(apiKey)")])
        }
        let isSupported = endpoint.api.versions.contains(version)
        guard isSupported || apiKey == ApiKey.apiVersions.rawValue else {
            noteClientID(in: frame, at: at, of: connection)
            return connections.reject(
                connection, "Closed a connection that requested an unsupported API version.",
                [("api.key", "\(apiKey)"), ("api.version", "\(version)")])
        }
        let client = connection.client
        if connection.isOnControllerListener, !ControllerListener.isGreeting(apiKey),
            ControllerListener.refuses(client.origin, loop.broker.config, in: loop.topology.image)
        {
            return connections.reject(
                connection, "Closed an anonymous connection to a controller listener.",
                [("reason", ControllerListener.anonymousRefusal)])
        }
        var clientID: String?
        if isSupported {
            let range = try readStringRange(frame.bytes, &at, flexible: false, "clientId")
            clientID = range.map { client.clientID(from: UnsafeRawBufferPointer(rebasing: frame[$0])) }
            if version >= endpoint.flexibleFrom { try skipTags(frame.bytes, &at) }
        }
        let sequence = connection.takeSequence()
        connection.usage.requests &+= 1
        connection.usage.requestBytes &+= 4 + frame.count
        let context = RequestContext(
            apiKey: apiKey, version: version, correlationID: correlationID, clientID: clientID,
            origin: client.origin, receivedAt: loop.turn.now.instant,
            target: .connection(ConnectionID(loop: loop.id, number: connection.id), sequence: sequence))
        guard isSupported else { return rejectVersion(of: endpoint.api, context) }
        connections.quotas.begin(context, bytes: frame.count, on: connection)
        let body = UnsafeMutableRawBufferPointer(rebasing: frame[at...])
        do throws(WireError) { try endpoint.receive(body, context, connection, sequence) } catch {
            throw error.offset(by: at)
        }
    }

    /// For the log. The client id has the same place in the header of every version.
    @inline(never)
    private func noteClientID(
        in frame: UnsafeMutableRawBufferPointer, at start: Int, of connection: BrokerConnection
    ) {
        var at = start
        guard let range = try? readStringRange(frame.bytes, &at, flexible: false, "clientId") else { return }
        _ = connection.client.clientID(from: UnsafeRawBufferPointer(rebasing: frame[range]))
    }

    /// An unknown ApiVersions version gets a version 0 response with the supported range (KIP-511).
    private func rejectVersion(of api: ServedAPI, _ context: RequestContext) {
        let response = ApiVersionsResponse(
            errorCode: ErrorCode.unsupportedVersion.rawValue, apiKeys: [ApiVersionsResponse.ApiVersion(api)])
        var context = context
        context.version = 0
        services.responder.send(EncodedResponse(response, for: context), for: context)
    }

    // MARK: - Requests and responses from this broker

    package func execute(_ request: RoutedRequest) {
        connections.quotas.timing(request.context) { local.execute(request) }
    }

    package func deliver(_ response: EncodedResponse, for context: RequestContext) {
        services.responder.send(response, for: context)
    }

    /// Sends a request of the broker's own to its handler in this broker. Neither the handler nor `completion`
    /// runs before this returns, unless the request is for a client.
    /// - Parameter client: a request on whose behalf this one is sent. Its principal is audited, charged to quotas
    ///   and checked by the handler's `route`.
    /// - Parameter completion: receives nil if the response is too large.
    package func call<Request: RequestMessage>(
        _ request: Request, for client: RequestContext? = nil,
        completion: @escaping (Request.Response?) -> Void
    ) {
        guard let endpoint = endpoint(of: Request.apiKey) else {
            invariantFailed("no handler for \(Request.self)")
        }
        let version = endpoint.api.versions.upperBound
        let apiKey = Request.apiKey
        let target = LoopCallback<EncodedResponse>(on: loop.id) {
            completion($0.decoded(apiKey: apiKey, version: version))
        }
        let context = RequestContext(
            apiKey: apiKey, version: version, correlationID: 0, clientID: client?.clientID,
            origin: client?.origin ?? .local,
            receivedAt: loop.turn.now.instant, target: .caller(target))
        endpoint.post(request.encoded(version: version), context)
    }
}
