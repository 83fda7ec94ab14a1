import CoordinatorRuntime
import Groups
package import Loops
package import Messages
package import Requests
package import Vocabulary

/// ConsumerGroupDescribe (69): groups of the consumer protocol (KIP-848).
package final class ConsumerGroupDescribeHandler: APIHandler {
    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    /// `route` checks each group.
    @_optimize(none)
    package static func accesses(of request: ConsumerGroupDescribeRequest, version: Int16) -> [Access] { [] }

    @_optimize(none)
    package static func route(_ request: ConsumerGroupDescribeRequest, with router: Router) -> Route<
        ConsumerGroupDescribeRequest
    > {
        var request = request
        request.groupIds = request.groupIds.uniqued { $0 }
        let version = router.version
        return Route(request, items: \.groupIds, results: \.groups, .toCoordinator) {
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

    @_optimize(none)
    package static func errorResponse(
        to request: ConsumerGroupDescribeRequest, _ error: ErrorCode, version: Int16
    ) -> ConsumerGroupDescribeResponse {
        var response = ConsumerGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { failure(of: $0, error) }
        return response
    }

    @_optimize(none)
    package func handle(
        _ request: ConsumerGroupDescribeRequest, _ reply: Reply<ConsumerGroupDescribeResponse>
    ) {
        let permissions = groups.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var budget = DescriptionBudget()
        var response = ConsumerGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { group in
            if group.isEmpty { return Self.failure(of: group, .invalidGroupId) }
            if budget.isSpent { return Self.failure(of: group, DescriptionBudget.error) }
            switch groups.runtime.shard(for: group, writes: false) {
            case .failure(let error): return Self.failure(of: group, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group))
                var described = shard.machine.describeConsumers(group)
                if let error = Self.denial(ofTopicsIn: described, permissions) {
                    var result = Self.failure(of: group, error)
                    result.errorMessage = "The group consumes topics that this principal may not describe."
                    return result
                }
                if request.includeAuthorizedOperations, described.errorCode == 0 {
                    described.authorizedOperations = permissions.operations(on: .group(group.exact))
                }
                if request.includeRebalances {
                    described.rebalances = shard.machine.rebalances(of: group).map { rebalance in
                        var entry = ConsumerGroupDescribeResponse.Rebalance()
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

    /// The names of subscriptions count too, although Kafka checks only the assignments.
    @_optimize(none)
    private static func denial(
        ofTopicsIn group: ConsumerGroupDescribeResponse.DescribedGroup, _ permissions: Permissions
    ) -> ErrorCode? {
        if permissions.isUnrestricted { return nil }
        var names: Set<ExactText> = []
        for member in group.members {
            let assigned = member.assignment.topicPartitions + member.targetAssignment.topicPartitions
            names.formUnion((assigned.map(\.topicName) + member.subscribedTopicNames).map(\.exact))
        }
        return permissions.denial(ofAny: names.sorted().map { Access(.describe, .topic($0)) })
    }

    private static func failure(of group: String, _ error: ErrorCode)
        -> ConsumerGroupDescribeResponse.DescribedGroup
    {
        var result = ConsumerGroupDescribeResponse.DescribedGroup()
        (result.groupId, result.errorCode) = (group, error.rawValue)
        return result
    }
}
