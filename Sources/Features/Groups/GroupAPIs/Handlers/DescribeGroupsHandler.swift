package import BrokerRuntime
import CoordinatorRuntime
import Groups
package import Messages
package import Requests
package import Vocabulary

/// DescribeGroups (15): groups of the classic protocol.
package final class DescribeGroupsHandler: APIHandler {
    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    /// `route` checks each group.
    package static func accesses(of request: DescribeGroupsRequest, version: Int16) -> [Access] { [] }

    package static func route(_ request: DescribeGroupsRequest, with router: Router) -> Route<
        DescribeGroupsRequest
    > {
        var request = request
        request.groups = request.groups.uniqued { $0 }
        let version = router.version
        return Route(request, items: \.groups, results: \.groups, .toCoordinator) {
            router.denial(of: Access(.describe, group: $0)) ?? router.coordinator(.group, of: $0)
        }
        .afterMerge { response in
            var budget = DescriptionBudget()
            response.groups = response.groups.map { group in
                budget.isSpent
                    ? failure(of: group.groupId, DescriptionBudget.error)
                    : budget.charge(group, version: version)
            }
        }
    }

    package static func errorResponse(to request: DescribeGroupsRequest, _ error: ErrorCode, version: Int16)
        -> DescribeGroupsResponse
    {
        var response = DescribeGroupsResponse()
        response.groups = request.groups.uniqued { $0 }.map { failure(of: $0, error) }
        return response
    }

    package func handle(_ request: DescribeGroupsRequest, _ reply: Reply<DescribeGroupsResponse>) {
        let permissions = groups.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var budget = DescriptionBudget()
        var response = DescribeGroupsResponse()
        response.groups = request.groups.uniqued { $0 }.map { group in
            if budget.isSpent { return Self.failure(of: group, DescriptionBudget.error) }
            switch groups.runtime.shard(for: group, writes: false) {
            case .failure(let error): return Self.failure(of: group, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group))
                var described = shard.machine.describe(group, version: reply.version)
                if request.includeAuthorizedOperations, described.errorCode == 0 {
                    described.authorizedOperations = permissions.operations(on: .group(group.exact))
                }
                if request.includeRebalances {
                    described.rebalances = shard.machine.rebalances(of: group).map { rebalance in
                        var entry = DescribeGroupsResponse.Rebalance()
                        (entry.epoch, entry.time, entry.cause) = (
                            rebalance.epoch, rebalance.at.milliseconds, rebalance.cause
                        )
                        return entry
                    }
                }
                return budget.charge(described, version: reply.version)
            }
        }
        groups.runtime.respond(reply, response, after: dependencies)
    }

    private static func failure(of group: String, _ error: ErrorCode) -> DescribeGroupsResponse.DescribedGroup
    {
        var result = DescribeGroupsResponse.DescribedGroup()
        (result.groupId, result.errorCode) = (group, error.rawValue)
        return result
    }
}
