import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// FindCoordinator (10). The first request creates the coordinator's topic. Source: KIP-699.
final class FindCoordinatorHandler: APIHandler {
    typealias Request = FindCoordinatorRequest

    private let loop: LoopEnvironment

    init(loop: LoopEnvironment) { self.loop = loop }

    /// `route` checks each key.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard router.hasAuthorizer, request.keyType == 0 || request.keyType == 1 else {
            return Route(to: .here)
        }
        func destination(_ key: String) -> Destination {
            let resource: Access.Resource =
                request.keyType == 0 ? .group(key.exact) : .transactionalID(key.exact)
            return router.denial(of: Access(.describe, resource)) ?? .here
        }
        guard router.version >= 4 else { return Route(to: destination(request.key)) }
        return Route(
            request, items: \.coordinatorKeys, results: \.coordinators, .toBroker, destination: destination)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request, version: version) { _, result in result.errorCode = error.rawValue }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard request.keyType == 0 || request.keyType == 1 else {
            return reply.send(
                Self.response(to: request, version: reply.version) { _, result in
                    result.errorCode = ErrorCode.invalidRequest.rawValue
                    result.errorMessage = "Unsupported coordinator type \(request.keyType)."
                })
        }
        let kind: CoordinatorKind = request.keyType == 0 ? .group : .transaction
        if loop.topology.image.topicIDs[kind.topic] != nil || loop.redirects(reply.context.origin) {
            return respond(to: request, kind, reply)
        }
        loop.post(
            .control(
                ControllerCall.createTopics(
                    [kind.topic],
                    LoopCallback(on: loop.id) { [unowned self] _ in respond(to: request, kind, reply) })))
    }

    private func respond(to request: Request, _ kind: CoordinatorKind, _ reply: Reply<Response>) {
        let view = loop.view(for: reply.context)
        let redirects = loop.redirects(reply.context.origin)
        defer { if redirects { _ = reply.closeConnection() } }
        guard let topic = view.image.topic(named: kind.topic) else {
            return reply.fail(.coordinatorNotAvailable)
        }
        let nodes = view.nodes(includingFenced: false)
        let response = Self.response(to: request, version: reply.version) { key, result in
            let index = CoordinatorKind.partition(of: key, count: topic.partitionCount)
            let leader = view.image.partition(topic.id, index)?.leader
            let isSuspended =
                redirects && leader == loop.nodeID && loop.topic(of: kind)?.partition(index)?.isLed != true
            guard !isSuspended, let node = nodes.first(where: { $0.id == leader }) else {
                return result.errorCode = ErrorCode.coordinatorNotAvailable.rawValue
            }
            (result.nodeId, result.host, result.port) = (node.id.value, node.host, node.port)
        }
        reply.send(response)
    }

    private static func response(
        to request: Request, version: Int16,
        find: (String, inout Response.Coordinator) -> Void
    ) -> Response {
        var response = Response()
        response.coordinators = (version >= 4 ? request.coordinatorKeys : [request.key]).map { key in
            var result = Response.Coordinator()
            (result.key, result.nodeId, result.port, result.errorMessage) = (key, -1, -1, nil)
            find(key, &result)
            return result
        }
        if version < 4, let result = response.coordinators.popLast() {
            (response.errorCode, response.errorMessage) = (result.errorCode, result.errorMessage)
            (response.nodeId, response.host, response.port) = (result.nodeId, result.host, result.port)
        }
        return response
    }
}
