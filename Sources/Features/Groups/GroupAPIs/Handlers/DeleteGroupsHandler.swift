import BrokerRuntime
import CoordinatorRuntime
import Groups
import Messages
import Requests
package import Vocabulary

/// Deletes a share group together with its state at the share coordinator.
package protocol ShareGroupDeleter: AnyObject {
    func delete(_ group: String, completion: @escaping (ErrorCode) -> Void)
}

/// DeleteGroups (42). Source: KIP-229.
final class DeleteGroupsHandler: APIHandler {
    typealias Request = DeleteGroupsRequest

    private let groups: GroupCoordinator
    private let shares: any ShareGroupDeleter

    init(groups: GroupCoordinator, shares: any ShareGroupDeleter) {
        self.groups = groups
        self.shares = shares
    }

    /// `route` checks each group.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        var request = request
        request.groupsNames = request.groupsNames.uniqued { $0 }
        return Route(request, items: \.groupsNames, results: \.results, .toCoordinator) {
            router.denial(of: Access(.delete, group: $0)) ?? router.coordinator(.group, of: $0)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(results: request.groupsNames.uniqued { $0 }.map { result(of: $0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var dependencies: [ShardState] = []
        var shareGroups: Set<ExactText> = []
        var response = Response()
        response.results = request.groupsNames.uniqued { $0 }.map { group in
            switch groups.runtime.shard(for: group, writes: true) {
            case .failure(let error): return Self.result(of: group, error)
            case .success(let shard) where shard.machine.shares.contains(group):
                shareGroups.insert(group.exact)
                return Self.result(of: group, .none)
            case .success(let shard):
                let error = shard.machine.delete(group)
                groups.runtime.flush(shard)
                dependencies.append(shard.state(of: group))
                return Self.result(of: group, error)
            }
        }
        var pendingCount = shareGroups.count
        if pendingCount == 0 { return groups.runtime.respond(reply, response, after: dependencies) }
        for (index, result) in response.results.enumerated() where shareGroups.contains(result.groupId.exact)
        {
            shares.delete(result.groupId) { [unowned self] error in
                response.results[index].errorCode = error.rawValue
                pendingCount -= 1
                if pendingCount == 0 { groups.runtime.respond(reply, response, after: dependencies) }
            }
        }
    }

    private static func result(of group: String, _ error: ErrorCode) -> Response.DeletableGroupResult {
        .init(groupId: group, errorCode: error.rawValue)
    }
}

extension DeleteGroupsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        response.results.map {
            AdminChange(Access(.delete, group: $0.groupId), "delete group", error: $0.errorCode)
        }
    }
}
