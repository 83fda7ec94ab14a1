package import BrokerRuntime
package import CoordinatorRuntime
package import Groups
package import Requests
package import Vocabulary
package import Wire

/// One group in the response of a describe API.
package protocol GroupDescription: Message {
    var groupId: String { get set }
    var errorCode: Int16 { get set }
    var errorMessage: String? { get set }
    var authorizedOperations: Int32 { get set }
    /// The sender must be allowed to describe all of them.
    var topicNames: [String] { get }
}

extension GroupDescription {
    package init(of group: String, _ error: ErrorCode, message: String? = nil) {
        self.init()
        (groupId, errorCode, errorMessage) = (group, error.rawValue, message)
    }

    /// Sends each group to its coordinator, if the sender may describe it.
    package static func route<Request>(
        _ request: Request, ids: WritableKeyPath<Request, [String]>,
        groups: WritableKeyPath<Request.Response, [Self]>, with router: Router
    ) -> Route<Request> {
        var unique = request
        unique[keyPath: ids] = request[keyPath: ids].uniqued { $0 }
        let version = router.version
        return Route(unique, items: ids, results: groups, .toCoordinator) {
            router.denial(of: Access(.describe, group: $0)) ?? router.coordinator(.group, of: $0)
        }
        .afterMerge {
            guard $0.size(version: version) > DescriptionBudget.bytesMax else { return }
            $0[keyPath: groups] = limited($0[keyPath: groups], version: version)
        }
    }

    /// Applies the size limit to the merged parts of a response.
    private static func limited(_ groups: [Self], version: Int16) -> [Self] {
        var budget = DescriptionBudget()
        return groups.map {
            budget.isSpent
                ? Self(of: $0.groupId, DescriptionBudget.error) : budget.charge($0, version: version)
        }
    }

    /// - Returns: the descriptions, and the state that must be committed before they are sent.
    package static func collect(
        _ ids: [String], from groups: GroupCoordinator, for context: RequestContext, includesOperations: Bool,
        describe: (GroupShard, String) -> Self
    ) -> (groups: [Self], dependencies: [ShardState]) {
        let permissions = groups.permissions(for: context)
        var dependencies: [ShardState] = []
        var budget = DescriptionBudget()
        let results = ids.uniqued { $0 }.map { group -> Self in
            if group.isEmpty { return Self(of: group, .invalidGroupId) }
            if budget.isSpent { return Self(of: group, DescriptionBudget.error) }
            switch groups.runtime.shard(for: group, writes: false) {
            case .failure(let error): return Self(of: group, error)
            case .success(let shard):
                dependencies.append(shard.state(of: group))
                var described = describe(shard.machine, group)
                let topics = permissions.isUnrestricted ? [] : described.topicNames.uniqued { $0 }
                if let error = permissions.denial(ofAny: topics.map { Access(.describe, topic: $0) }) {
                    return Self(
                        of: group, error,
                        message: "The group uses topics that this principal may not describe.")
                }
                if includesOperations, described.errorCode == 0 {
                    described.authorizedOperations = permissions.operations(on: .group(group.exact))
                }
                return budget.charge(described, version: context.version)
            }
        }
        return (results, dependencies)
    }
}
