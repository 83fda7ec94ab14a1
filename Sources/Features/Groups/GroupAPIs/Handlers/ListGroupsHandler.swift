import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// ListGroups (16). Each loop lists its own shards. Source: KIP-518 (states), KIP-848 (types).
struct ListGroupsHandler: APIHandler {
    let groups: GroupCoordinator

    /// `handle` filters the groups.
    static func accesses(of request: ListGroupsRequest, version: Int16) -> [Access] { [] }

    static func route(_ request: ListGroupsRequest, with router: Router) -> Route<ListGroupsRequest> {
        Route(parts: router.allCoordinators(.group).map { ($0, request) }, .toCoordinator) { merged, part in
            if merged.errorCode == 0 { merged.errorCode = part.errorCode }
            merged.groups += part.groups
        }
        .afterMerge { response in
            // A shard that is moving can be listed by two brokers.
            response.groups = response.groups.uniqued { $0.groupId }.sorted(by: isOrdered)
        }
    }

    func handle(_ request: ListGroupsRequest, _ reply: Reply<ListGroupsResponse>) {
        let states = Set(request.statesFilter.map { $0.lowercased().filter { !$0.isWhitespace } })
        let types = Set(request.typesFilter.map { $0.lowercased() })
        let (shards, isComplete) = groups.runtime.loadedShards()
        var response = ListGroupsResponse()
        if !isComplete { response.errorCode = ErrorCode.coordinatorLoadInProgress.rawValue }
        for shard in shards {
            response.groups += shard.machine.list().filter {
                (states.isEmpty || states.contains($0.groupState.lowercased()))
                    && (types.isEmpty || types.contains($0.groupType.lowercased()))
            }
        }
        let permissions = groups.permissions(for: reply.context)
        if !permissions.allows(Access(.describe, .cluster)) {
            response.groups.removeAll { !permissions.allows(Access(.describe, group: $0.groupId)) }
        }
        response.groups.sort(by: Self.isOrdered)
        groups.runtime.respond(reply, response, after: shards.map(\.wholeState))
    }

    private static func isOrdered(
        _ first: ListGroupsResponse.ListedGroup, _ second: ListGroupsResponse.ListedGroup
    ) -> Bool {
        first.groupId.exact < second.groupId.exact
    }
}

extension ListGroupsResponse: ErrorCodeResponse {}
