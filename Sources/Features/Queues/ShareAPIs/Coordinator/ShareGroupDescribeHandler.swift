package import BrokerRuntime
import CoordinatorRuntime
package import GroupAPIs
import Groups
package import Messages
package import Requests
package import Vocabulary

/// ShareGroupDescribe (77). Source: KIP-932.
package final class ShareGroupDescribeHandler: APIHandler {
    private typealias Described = ShareGroupDescribeResponse.DescribedGroup

    private let groups: GroupCoordinator
    private let shares: ShareGroupAdmin

    package init(groups: GroupCoordinator, shares: ShareGroupAdmin) {
        self.groups = groups
        self.shares = shares
    }

    /// `route` checks each group.
    package static func accesses(of request: ShareGroupDescribeRequest, version: Int16) -> [Access] { [] }

    package static func route(_ request: ShareGroupDescribeRequest, with router: Router) -> Route<
        ShareGroupDescribeRequest
    > {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    package static func errorResponse(
        to request: ShareGroupDescribeRequest, _ error: ErrorCode, version: Int16
    )
        -> ShareGroupDescribeResponse
    {
        var response = ShareGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { Described(of: $0, error) }
        return response
    }

    package func handle(_ request: ShareGroupDescribeRequest, _ reply: Reply<ShareGroupDescribeResponse>) {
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
