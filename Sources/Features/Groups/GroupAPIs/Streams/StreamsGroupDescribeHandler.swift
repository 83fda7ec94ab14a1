package import BrokerRuntime
import CoordinatorRuntime
import Coordinators
import Groups
package import Messages
import Metadata
package import Requests
package import Vocabulary
import Wire

/// StreamsGroupDescribe (89). Source: KIP-1071.
package final class StreamsGroupDescribeHandler: APIHandler {
    package typealias Request = StreamsGroupDescribeRequest
    private typealias Described = StreamsGroupDescribeResponse.DescribedGroup

    private let groups: GroupCoordinator

    package init(groups: GroupCoordinator) { self.groups = groups }

    /// `route` checks each group.
    package static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    package static func route(_ request: Request, with router: Router) -> Route<Request> {
        Described.route(request, ids: \.groupIds, groups: \.groups, with: router)
    }

    package static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16)
        -> StreamsGroupDescribeResponse
    {
        var response = StreamsGroupDescribeResponse()
        response.groups = request.groupIds.uniqued { $0 }.map { Described(of: $0, error) }
        return response
    }

    package func handle(_ request: Request, _ reply: Reply<StreamsGroupDescribeResponse>) {
        guard groups.supportsStreamsProtocol else { return reply.fail(.unsupportedVersion) }
        let found = Described.collect(
            request.groupIds, from: groups, for: reply.context,
            includesOperations: request.includeAuthorizedOperations
        ) {
            $0.streams.describe($1, forOperator: request.includeRebalances)
        }
        var response = StreamsGroupDescribeResponse()
        response.groups = found.groups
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
