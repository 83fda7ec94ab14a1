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
        let places: [Destination] = router.allCoordinators(.group)
        let route: Route = Route(parts: places.map { ($0, request) }, .toCoordinator) { merged, part in
            if merged.errorCode == 0 { merged.errorCode = part.errorCode }
            merged.groups += part.groups
        }
        // A shard that is moving can be listed by two brokers.
        return router.isBrokerAmbiguous
            ? route.afterMerge { $0.groups = $0.groups.uniqued { $0.groupId } } : route
    }

    func handle(_ request: ListGroupsRequest, _ reply: Reply<ListGroupsResponse>) {
        let states = Set(request.statesFilter.map { $0.lowercased().filter { !$0.isWhitespace } })
        let types = Set(request.typesFilter.map { $0.lowercased() })
        let (shards, isComplete) = groups.runtime.loadedShards()
        var response = ListGroupsResponse()
        if !isComplete { response.errorCode = ErrorCode.coordinatorLoadInProgress.rawValue }
        for shard in shards { response.groups += shard.machine.list() }
        if !states.isEmpty { response.groups.removeAll { !states.contains($0.groupState.lowercased()) } }
        if !types.isEmpty { response.groups.removeAll { !types.contains($0.groupType) } }
        let permissions = groups.permissions(for: reply.context)
        if !permissions.allows(Access(.describe, .cluster)) {
            response.groups.removeAll { !permissions.allows(Access(.describe, group: $0.groupId)) }
        }
        groups.runtime.respond(reply, response, after: shards.map(\.wholeState))
    }
}

extension ListGroupsResponse: ErrorCodeResponse {}
