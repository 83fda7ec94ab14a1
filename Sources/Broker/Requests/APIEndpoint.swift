import BrokerRuntime
import Client
import Messages
import Partitions
import Vocabulary
import Wire

/// The dispatcher's entry for one API. Its implementations know the request type.
protocol APIEndpoint: AnyObject {
    var api: ServedAPI { get }
    var flexibleFrom: Int16 { get }

    /// Takes a request from a connection.
    func receive(
        _ body: UnsafeMutableRawBufferPointer, _ context: RequestContext, _ connection: BrokerConnection,
        _ sequence: UInt64) throws(WireError)

    /// Takes an internal request, which needs no authorization and runs in a later call of the loop.
    func post(_ body: [UInt8], _ context: RequestContext)
}

struct EndpointServices {
    let loop: LoopEnvironment
    let responder: Responder
    let peers: PeerConnections
    let coordinatorWaits: CoordinatorWaits
    let auditLimit: FailedChangeLimit = FailedChangeLimit()
}

final class InPlaceEndpoint<Handler: InPlaceHandler>: APIEndpoint {
    let api: ServedAPI = ServedAPI(inPlace: Handler.self)
    let flexibleFrom: Int16 = Handler.Request.flexibleFrom
    private let handler: Handler
    private let services: EndpointServices

    init(_ handler: Handler, _ services: EndpointServices) {
        self.handler = handler
        self.services = services
    }

    func receive(
        _ body: UnsafeMutableRawBufferPointer, _ context: RequestContext, _ connection: BrokerConnection,
        _ sequence: UInt64
    ) throws(WireError) {
        // A follower's fetch session cannot move.
        connection.targetLoop =
            context.origin.kind == .client ? connection.client.affinity.noteTransfer(on: services.loop) : nil
        connection.drainsForMove = context.apiKey == ApiKey.produce.rawValue
        if context.origin.kind != .client { connection.client.affinity.pin() }
        try handler.handle(
            InPlaceRequest(body: body, context: context, connection: connection, sequence: sequence))
    }

    func post(_ body: [UInt8], _ context: RequestContext) {
        invariantFailed("\(Handler.Request.self) is only accepted from connections")
    }
}

/// Follows a handler's `Route`: to this loop, another loop, another broker, or several of them.
final class RoutingEndpoint<Handler: APIHandler>: APIEndpoint {
    private typealias Request = Handler.Request
    private typealias Response = Request.Response

    let api: ServedAPI = ServedAPI(Handler.self)
    let flexibleFrom: Int16 = Handler.Request.flexibleFrom
    /// Nil unless `home` is this loop.
    private let handler: Handler?
    /// The loop that `Destination.here` stands for.
    private let home: LoopID
    private let services: EndpointServices

    init(handler: Handler?, home: LoopID, _ services: EndpointServices) {
        self.handler = handler
        self.home = home
        self.services = services
    }

    func receive(
        _ body: UnsafeMutableRawBufferPointer, _ context: RequestContext, _ connection: BrokerConnection,
        _ sequence: UInt64
    ) throws(WireError) {
        var at = 0
        let request = try Request(body.bytes, &at, version: context.version)
        if services.loop.hasAuthorizer {
            let accesses = Handler.accesses(of: request, version: context.version)
            if let error = services.loop.permissions(for: context).denial(ofAny: accesses) {
                return Handler.reply(to: request, context, by: services.responder).fail(error)
            }
        }
        let otherLoop = route(request, context, from: connection) { Array(body[..<at]) }
        connection.targetLoop = connection.client.affinity.noteRequest(to: otherLoop)
    }

    func post(_ body: [UInt8], _ context: RequestContext) {
        var at = 0
        do throws(WireError) {
            let request = try Request(body.span.bytes, &at, version: context.version)
            _ = route(request, context, from: nil) { body }
        } catch {
            invariantFailed("an internal \(Request.self) does not decode: \(error)")
        }
    }

    /// - Returns: the other data loop, if the whole request went to one.
    private func route(
        _ request: Request, _ context: RequestContext, from connection: BrokerConnection?, body: () -> [UInt8]
    ) -> LoopID? {
        let waits = services.coordinatorWaits
        let route = Handler.route(request, with: Router(loop: services.loop, context: context, waits: waits))
        if let shard = waits.takeAwaited(), let connection {
            delay(request, context, from: connection, body: body(), for: shard)
        } else if let error = route.rejection {
            Handler.reply(to: request, context, by: services.responder).fail(error)
        } else if let split = route.split {
            send(request, context, in: split, route.forwarding)
        } else {
            send(request, context, to: route.destination, route.forwarding, body: body)
            if case .loop(let index) = route.destination { return LoopID(index) }
        }
        return nil
    }

    private func send(
        _ request: Request, _ context: RequestContext, to destination: Destination, _ forwarding: Forwarding,
        body: () -> [UInt8]
    ) {
        var loop = home
        switch destination {
        case .here: break
        case .loop(let index): loop = LoopID(index)
        case .broker(let broker): return forward(request, context, to: broker, forwarding)
        case .denied(let code):
            let error = ErrorCode(rawValue: code) ?? .unknownServerError
            return Handler.reply(to: request, context, by: services.responder).fail(error)
        }
        if let handler, loop == home, context.origin.kind != .local {
            return handler.execute(request, context, by: services.responder, auditLimit: services.auditLimit)
        }
        let routed = RoutedRequest(context: context, body: body())
        services.loop.post(Mail(routed, to: loop))
    }

    // This class is not specialized, and a function looks up the metadata of its generic locals on entry. Inlined,
    // the next three would add their lookups to every request.

    @inline(never)
    private func delay(
        _ request: Request, _ context: RequestContext, from connection: BrokerConnection, body: [UInt8],
        for shard: CoordinatorWaits.Shard
    ) {
        services.coordinatorWaits.wait(for: shard, context, requestBytes: body.count) { [unowned self] in
            // It could undo what the client has sent on a new connection since.
            if connection.isClosed {
                return Handler.reply(to: request, context, by: services.responder).fail(.notCoordinator)
            }
            _ = route(request, context, from: connection) { body }
        }
    }

    @inline(never)
    private func send(
        _ request: Request, _ context: RequestContext, in split: Route<Request>.Split,
        _ forwarding: Forwarding
    ) {
        let reply = Handler.reply(to: request, context, by: services.responder)
        let (apiKey, version) = (context.apiKey, context.version)
        var responses = [Response?](repeating: nil, count: split.parts.count)
        var pending = split.parts.count
        for (index, (destination, part)) in split.parts.enumerated() {
            var context = context
            context.target = .caller(
                LoopCallback(on: services.loop.id) { encoded in
                    responses[index] =
                        encoded.decoded(apiKey: apiKey, version: version)
                        ?? Handler.errorResponse(to: part, .policyViolation, version: version)
                    pending -= 1
                    guard pending == 0 else { return }
                    let failed = { Handler.errorResponse(to: request, forwarding.error, version: version) }
                    reply.send(split.merge(responses.map { $0! }, failed), ifTooLarge: .policyViolation)
                })
            send(part, context, to: destination, forwarding) { part.encoded(version: version) }
        }
    }

    @inline(never)
    private func forward(
        _ request: Request, _ context: RequestContext, to broker: BrokerID, _ forwarding: Forwarding
    ) {
        let reply = Handler.reply(to: request, context, by: services.responder)
        let call = MessageCall(request, versionMin: context.version, versionMax: context.version)
        services.peers.forward(call, for: context, to: broker, waitMs: forwarding.waitMs) {
            (result: Result<Response, PeerFailure>) in
            if case .success(let response) = result {
                reply.send(response)
            } else {
                reply.fail(forwarding.error)
            }
        }
    }
}
