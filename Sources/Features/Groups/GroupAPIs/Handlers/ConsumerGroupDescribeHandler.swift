import BrokerRuntime
import CoordinatorRuntime
import Groups
package import Messages
import Requests
import Vocabulary

/// ConsumerGroupDescribe (69): groups of the consumer protocol (KIP-848).
struct ConsumerGroupDescribeHandler: APIHandler {
    typealias Request = ConsumerGroupDescribeRequest

    private typealias Described = ConsumerGroupDescribeResponse.DescribedGroup

    let groups: GroupCoordinator

    /// `route` checks each group.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        .init(groups: request.groupIds.uniqued { $0 }.map { Described(of: $0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard groups.supportsConsumerProtocol else { return reply.fail(.unsupportedVersion) }
        let found = Described.collect(
            request.groupIds, from: groups, for: reply.context,
            includesOperations: request.includeAuthorizedOperations
        ) { machine, group in
            var described = machine.describeConsumers(group)
            described.rebalances = (request.includeRebalances ? machine.rebalances(of: group) : []).map {
                .init(epoch: $0.epoch, time: $0.at.milliseconds, cause: $0.cause)
            }
            return described
        }
        let response = ConsumerGroupDescribeResponse(groups: found.groups)
        groups.runtime.respond(reply, response, after: found.dependencies)
    }
}

extension ConsumerGroupDescribeResponse.DescribedGroup: GroupDescription {
    /// The names of subscriptions count too, although Kafka checks only the assignments.
    package var topicNames: [String] {
        members.flatMap { member -> [String] in
            let assigned = member.assignment.topicPartitions + member.targetAssignment.topicPartitions
            return assigned.map(\.topicName) + member.subscribedTopicNames
        }
    }
}
