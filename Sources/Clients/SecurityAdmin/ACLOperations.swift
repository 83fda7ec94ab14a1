package import Admin
import Client
import Messages
package import Metadata
package import Vocabulary

/// The ACL requests (KIP-140).
package struct ACLOperations {
    package typealias Refusal = (code: ErrorCode, message: String?)

    /// A request can change some ACLs and fail for others.
    package struct Outcome {
        package var changed: [ACLBinding] = []
        package var refusals: [Refusal] = []
        /// Nothing matched a repeated deletion, whose first response was lost.
        package var isAssumedDone: Bool = false
    }

    /// A response has an ACL with a code that this version does not know.
    package struct UnknownTypeError: Error {
        package let resourceName: String
        package let principal: String
    }

    /// The wire code for "any" in every enumerated field.
    private static let anyCode: Int8 = 1

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    /// - Parameter unknown: returns to leave that ACL out.
    /// - Returns: nil if the cluster has no authorizer.
    package func describe(_ filters: [ACLFilter], unknown: (UnknownTypeError) throws -> Void = { throw $0 })
        throws -> [ACLBinding]?
    {
        var found: Set<ACLBinding> = []
        for filter in filters {
            var request = DescribeAclsRequest()
            request.resourceTypeFilter = filter.resourceType?.rawValue ?? Self.anyCode
            request.resourceNameFilter = filter.resourceName?.text
            request.patternTypeFilter = filter.pattern.rawValue
            request.principalFilter = filter.principal?.text
            request.hostFilter = filter.host?.text
            request.operation = filter.operation?.rawValue ?? Self.anyCode
            request.permissionType = filter.permission?.rawValue ?? Self.anyCode
            let response = try connection.call(request, versionMin: 1)
            if ErrorCode.of(response.errorCode) == .securityDisabled { return nil }
            try ClientError.check(response.errorCode, response.errorMessage)
            for resource in response.resources {
                for acl in resource.acls {
                    do {
                        found.insert(
                            try Self.binding(
                                resource.resourceType, resource.resourceName, resource.patternType,
                                acl.principal,
                                acl.host, acl.operation, acl.permissionType))
                    } catch let error as UnknownTypeError { try unknown(error) }
                }
            }
        }
        return found.sorted()
    }

    package func create(_ bindings: [ACLBinding]) throws -> Outcome {
        var request = CreateAclsRequest()
        request.creations = bindings.map { binding in
            var creation = CreateAclsRequest.AclCreation()
            creation.resourceType = binding.resourceType.rawValue
            creation.resourceName = binding.resourceName.text
            creation.resourcePatternType = binding.patternType.rawValue
            creation.principal = binding.principal.text
            creation.host = binding.host
            creation.operation = binding.operation.rawValue
            creation.permissionType = binding.permission.rawValue
            return creation
        }
        let response = try connection.call(request, versionMin: 1)
        var outcome = Outcome()
        for (binding, result) in zip(bindings, response.results) {
            if result.errorCode == 0 {
                outcome.changed.append(binding)
            } else {
                outcome.refusals.append((.of(result.errorCode), result.errorMessage))
            }
        }
        return outcome
    }

    package func delete(_ filters: [ACLFilter]) throws -> Outcome {
        var request = DeleteAclsRequest()
        request.filters = filters.map { filter in
            var deletion = DeleteAclsRequest.DeleteAclsFilter()
            deletion.resourceTypeFilter = filter.resourceType?.rawValue ?? Self.anyCode
            deletion.resourceNameFilter = filter.resourceName?.text
            deletion.patternTypeFilter = filter.pattern.rawValue
            deletion.principalFilter = filter.principal?.text
            deletion.hostFilter = filter.host?.text
            deletion.operation = filter.operation?.rawValue ?? Self.anyCode
            deletion.permissionType = filter.permission?.rawValue ?? Self.anyCode
            return deletion
        }
        let lostBefore = connection.lostRequestCount
        let response = try connection.call(request, versionMin: 1)
        var removed: Set<ACLBinding> = []
        var refusals: [Refusal] = []
        for result in response.filterResults {
            if result.errorCode != 0 {
                refusals.append((.of(result.errorCode), result.errorMessage))
            }
            for acl in result.matchingAcls {
                guard acl.errorCode == 0 else {
                    refusals.append((.of(acl.errorCode), acl.errorMessage))
                    continue
                }
                removed.insert(
                    try Self.binding(
                        acl.resourceType, acl.resourceName, acl.patternType, acl.principal, acl.host,
                        acl.operation, acl.permissionType))
            }
        }
        let isAssumedDone = removed.isEmpty && refusals.isEmpty && connection.lostRequestCount > lostBefore
        if isAssumedDone { connection.didAssumeSuccess() }
        return Outcome(changed: removed.sorted(), refusals: refusals, isAssumedDone: isAssumedDone)
    }

    /// The operations that some request checks on this type of resource.
    package static func applicable(to type: ACLResourceType) -> [ACLOperation] {
        switch type {
        case .topic:
            [.read, .write, .create, .delete, .alter, .describe, .describeConfigs, .alterConfigs, .all]
        case .group: [.read, .delete, .describe, .describeConfigs, .alterConfigs, .all]
        case .cluster:
            [
                .create, .alter, .describe, .clusterAction, .describeConfigs, .alterConfigs, .idempotentWrite,
                .all,
            ]
        case .transactionalID: [.write, .describe, .twoPhaseCommit, .all]
        case .delegationToken: [.describe, .all]
        case .user: [.createTokens, .describeTokens, .all]
        }
    }

    private static func binding(
        _ type: Int8, _ name: String, _ pattern: Int8, _ principal: String, _ host: String, _ operation: Int8,
        _ permission: Int8
    ) throws -> ACLBinding {
        guard let type = ACLResourceType(rawValue: type), let pattern = ACLPatternType(rawValue: pattern),
            let operation = ACLOperation(rawValue: operation),
            let permission = ACLPermission(rawValue: permission)
        else {
            throw UnknownTypeError(resourceName: name, principal: principal)
        }
        return ACLBinding(
            resourceType: type, resourceName: name.exact, patternType: pattern, principal: principal.exact,
            host: host, operation: operation, permission: permission)
    }
}

extension ACLFilter {
    /// Matches no other ACL. In such a filter, `*` matches only itself.
    package init(exactly binding: ACLBinding) {
        self.init()
        (resourceType, resourceName) = (binding.resourceType, binding.resourceName)
        pattern = binding.patternType == .prefixed ? .prefixed : .literal
        (principal, host) = (binding.principal, binding.host.exact)
        (operation, permission) = (binding.operation, binding.permission)
    }
}
