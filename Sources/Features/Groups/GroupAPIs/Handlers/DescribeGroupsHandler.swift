import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// DescribeGroups (15): groups of the classic protocol.
struct DescribeGroupsHandler: APIHandler {
    typealias Request = DescribeGroupsRequest

    private typealias Described = DescribeGroupsResponse.DescribedGroup

    let groups: GroupCoordinator

    /// `route` checks each group.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Described.route(request, ids: \.groups, groups: \.groups, with: router)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        DescribeGroupsResponse(groups: request.groups.uniqued { $0 }.map { Described(of: $0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let permissions = groups.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var budget = DescriptionBudget()
        var response = DescribeGroupsResponse()
        response.groups = request.groups.uniqued { $0 }.map { group in
            if budget.isSpent { return Described(of: group, DescriptionBudget.error) }
            switch groups.runtime.shard(for: group, writes: false) {
            case .failure(let error): return Described(of: group, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group))
                var described = shard.machine.describe(group, version: reply.version)
                if request.includeAuthorizedOperations, described.errorCode == 0 {
                    described.authorizedOperations = permissions.operations(on: .group(group.exact))
                }
                if request.includeRebalances {
                    described.rebalances = shard.machine.rebalances(of: group).map { rebalance in
                        .init(epoch: rebalance.epoch, time: rebalance.at.milliseconds, cause: rebalance.cause)
                    }
                }
                return budget.charge(described, version: reply.version)
            }
        }
        groups.runtime.respond(reply, response, after: dependencies)
    }
}

extension DescribeGroupsResponse.DescribedGroup: GroupDescription {
    /// The subscriptions of the classic protocol are opaque.
    package var topicNames: [String] { [] }
}
