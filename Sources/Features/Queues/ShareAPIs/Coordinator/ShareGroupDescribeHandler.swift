import BrokerRuntime
import CoordinatorRuntime
import GroupAPIs
import Groups
package import Messages
import Requests
import Vocabulary

/// ShareGroupDescribe (77). Source: KIP-932.
struct ShareGroupDescribeHandler: APIHandler {
    typealias Request = ShareGroupDescribeRequest

    private typealias Described = ShareGroupDescribeResponse.DescribedGroup

    let groups: GroupCoordinator
    let shares: ShareGroupAdmin

    /// `route` checks each group.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        ShareGroupDescribeResponse(groups: request.groupIds.uniqued { $0 }.map { Described(of: $0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard shares.isEnabled else { return reply.fail(.unsupportedVersion) }
        let found = Described.collect(
            request.groupIds, from: groups, for: reply.context,
            includesOperations: request.includeAuthorizedOperations
        ) { $0.shares.describe($1, $0.image) }
        let response = ShareGroupDescribeResponse(groups: found.groups)
        groups.runtime.respond(reply, response, after: found.dependencies)
    }
}

extension ShareGroupDescribeResponse.DescribedGroup: GroupDescription {
    package var topicNames: [String] { members.flatMap(\.subscribedTopicNames) }
}
