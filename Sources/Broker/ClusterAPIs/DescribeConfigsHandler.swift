import BrokerRuntime
import Messages
import Partitions
import Requests
import Vocabulary

/// DescribeConfigs (32): the effective values, their sources and their documentation. Source: KIP-133, KIP-226,
/// KIP-524, KIP-569.
struct DescribeConfigsHandler: APIHandler {
    typealias Request = DescribeConfigsRequest

    let loop: LoopEnvironment

    /// `route` checks each resource.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.resources, appending: \.results, .toBroker) {
            router.destination(
                for: .describeConfigs, onConfigResource: $0.resourceType, name: $0.resourceName)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        DescribeConfigsResponse(
            results: request.resources.map { resource in
                .init(
                    errorCode: error.rawValue, errorMessage: nil, resourceType: resource.resourceType,
                    resourceName: resource.resourceName)
            })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let description = ConfigDescription(
            loop.view(for: reply.context), loop.broker.topology.current(),
            logLevel: loop.broker.rootLogger.level, request)
        reply.send(Response(results: DescribedResource.all(in: request).map { description.describe($0) }))
    }
}
