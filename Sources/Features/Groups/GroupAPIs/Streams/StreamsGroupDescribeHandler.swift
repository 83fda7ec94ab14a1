import BrokerRuntime
import CoordinatorRuntime
import Groups
package import Messages
import Requests
import Vocabulary

/// StreamsGroupDescribe (89). Source: KIP-1071.
struct StreamsGroupDescribeHandler: APIHandler {
    typealias Request = StreamsGroupDescribeRequest
    private typealias Described = Response.DescribedGroup

    let groups: GroupCoordinator

    /// `route` checks each group.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(groups: request.groupIds.uniqued { $0 }.map { Described(of: $0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard groups.supportsStreamsProtocol else { return reply.fail(.unsupportedVersion) }
        let found = Described.collect(
            request.groupIds, from: groups, for: reply.context,
            includesOperations: request.includeAuthorizedOperations
        ) {
            $0.streams.describe($1, forOperator: request.includeRebalances)
        }
        let response = Response(groups: found.groups)
        groups.runtime.respond(reply, response, after: found.dependencies)
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup: GroupDescription {
    package var topicNames: [String] {
        (topology?.subtopologies ?? []).flatMap { part -> [String] in
            part.sourceTopics + part.repartitionSinkTopics
                + (part.repartitionSourceTopics + part.stateChangelogTopics).map(\.name)
        }
    }
}
