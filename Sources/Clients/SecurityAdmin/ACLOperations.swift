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
            let request = DescribeAclsRequest(
                resourceTypeFilter: filter.resourceType?.rawValue ?? Self.anyCode,
                resourceNameFilter: filter.resourceName?.text, patternTypeFilter: filter.pattern.rawValue,
                principalFilter: filter.principal?.text, hostFilter: filter.host?.text,
                operation: filter.operation?.rawValue ?? Self.anyCode,
                permissionType: filter.permission?.rawValue ?? Self.anyCode)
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
        let request = CreateAclsRequest(
            creations: bindings.map { binding in
                .init(
                    resourceType: binding.resourceType.rawValue, resourceName: binding.resourceName.text,
                    resourcePatternType: binding.patternType.rawValue, principal: binding.principal.text,
                    host: binding.host, operation: binding.operation.rawValue,
                    permissionType: binding.permission.rawValue)
            })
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
        let request = DeleteAclsRequest(
            filters: filters.map { filter in
                .init(
                    resourceTypeFilter: filter.resourceType?.rawValue ?? Self.anyCode,
                    resourceNameFilter: filter.resourceName?.text, patternTypeFilter: filter.pattern.rawValue,
                    principalFilter: filter.principal?.text, hostFilter: filter.host?.text,
                    operation: filter.operation?.rawValue ?? Self.anyCode,
                    permissionType: filter.permission?.rawValue ?? Self.anyCode)
            })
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
