import BrokerRuntime
import CoordinatorRuntime
import GroupAPIs
import Groups
package import Messages
import Requests
import Vocabulary

/// ShareGroupDescribe (77). Source: KIP-932.
struct ShareGroupDescribeHandler: APIHandler {
    private typealias Described = ShareGroupDescribeResponse.DescribedGroup

    let groups: GroupCoordinator
    let shares: ShareGroupAdmin

    /// `route` checks each group.
    static func accesses(of request: ShareGroupDescribeRequest, version: Int16) -> [Access] { [] }

    static func route(_ request: ShareGroupDescribeRequest, with router: Router) -> Route<
        ShareGroupDescribeRequest
    > {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    static func errorResponse(
        to request: ShareGroupDescribeRequest, _ error: ErrorCode, version: Int16
    )
        -> ShareGroupDescribeResponse
    {
        var response = ShareGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { Described(of: $0, error) }
        return response
    }

    func handle(_ request: ShareGroupDescribeRequest, _ reply: Reply<ShareGroupDescribeResponse>) {
        guard shares.isEnabled else { return reply.fail(.unsupportedVersion) }
        let found = Described.collect(
            request.groupIds, from: groups, for: reply.context,
            includesOperations: request.includeAuthorizedOperations
        ) { $0.shares.describe($1, $0.image) }
        var response = ShareGroupDescribeResponse()
        response.groups = found.groups
        groups.runtime.respond(reply, response, after: found.dependencies)
    }
}

extension ShareGroupDescribeResponse.DescribedGroup: GroupDescription {
    package var topicNames: [String] { members.flatMap(\.subscribedTopicNames) }
}
