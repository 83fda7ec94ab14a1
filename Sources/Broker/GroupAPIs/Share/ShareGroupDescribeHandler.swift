import CoordinatorRuntime
import Groups
package import Loops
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

    @_optimize(none)
    package static func route(_ request: ShareGroupDescribeRequest, with router: Router) -> Route<
        ShareGroupDescribeRequest
    > {
        var request = request
        request.groupIds = request.groupIds.uniqued { $0 }
        return Route(request, items: \.groupIds, results: \.groups, .toCoordinator) {
            router.denial(of: Access(.describe, group: $0)) ?? router.coordinator(.group, of: $0)
        }
    }

    @_optimize(none)
    package static func errorResponse(
        to request: ShareGroupDescribeRequest, _ error: ErrorCode, version: Int16
    )
        -> ShareGroupDescribeResponse
    {
        var response = ShareGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { failure(of: $0, error) }
        return response
    }

    @_optimize(none)
    package func handle(_ request: ShareGroupDescribeRequest, _ reply: Reply<ShareGroupDescribeResponse>) {
        guard shares.isEnabled else { return reply.fail(.unsupportedVersion) }
        let permissions = groups.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var budget = DescriptionBudget()
        var response = ShareGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { group in
            if group.isEmpty { return Self.failure(of: group, .invalidGroupId) }
            if budget.isSpent { return Self.failure(of: group, DescriptionBudget.error) }
            switch groups.runtime.shard(for: group, writes: false) {
            case .failure(let error): return Self.failure(of: group, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group))
                let described = shard.machine.shares.describe(group, shard.machine.image)
                return budget.charge(Self.authorized(described, request, permissions), version: reply.version)
            }
        }
        groups.runtime.respond(reply, response, after: dependencies)
    }

    @_optimize(none)
    private static func authorized(
        _ group: Described, _ request: ShareGroupDescribeRequest, _ permissions: Permissions
    )
        -> Described
    {
        let names = Set(group.members.flatMap { $0.subscribedTopicNames.map(\.exact) })
        if let error = permissions.denial(ofAny: names.sorted().map { Access(.describe, .topic($0)) }) {
            var result = failure(of: group.groupId, error)
            result.errorMessage = "The group consumes topics that this principal may not describe."
            return result
        }
        var group = group
        if request.includeAuthorizedOperations, group.errorCode == 0 {
            group.authorizedOperations = permissions.operations(on: .group(group.groupId.exact))
        }
        return group
    }

    private static func failure(of group: String, _ error: ErrorCode) -> Described {
        var result = Described()
        (result.groupId, result.errorCode) = (group, error.rawValue)
        return result
    }
}
