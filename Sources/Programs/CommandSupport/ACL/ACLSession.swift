import Admin
import ArgumentParser
import Client
import ClientRuntime
package import Messages
package import Metadata
import Vocabulary

extension ACLFilter {
    /// The wire code for "any" in every enumerated field.
    fileprivate static let anyCode: Int8 = 1

    package mutating func select(_ resource: ACLResource, pattern: Pattern) {
        resourceType = resource.type
        resourceName = resource.name.exact
        self.pattern = pattern
    }
}

extension [ACLFilter] {
    /// One filter for each combination of a filter and a value. Without values, the filters stay as they are.
    package func expanded<Value>(by values: [Value], _ apply: (inout ACLFilter, Value) -> Void) -> [ACLFilter]
    {
        if values.isEmpty { return self }
        return flatMap { filter in
            values.map { value in
                var copy = filter
                apply(&copy, value)
                return copy
            }
        }
    }

    package func expanded(by principals: ACLPrincipalOptions) -> [ACLFilter] {
        expanded(by: principals.all) { $0.principal = $1.exact }.expanded(by: principals.host) {
            $0.host = $1.exact
        }
    }
}

/// The ACLs that a request changed, and its errors.
package struct ACLOutcome {
    package var changed: [ACLBinding] = []
    package var problems: [String] = []

    package init(changed: [ACLBinding] = [], problems: [String] = []) {
        self.changed = changed
        self.problems = problems
    }

    package func report(_ verb: String, asJSON: Bool) throws {
        ACLText.show(changed, asJSON: asJSON)
        if !asJSON, !changed.isEmpty { complain("\(verb) \(count(changed.count, "ACL"))") }
        for problem in Set(problems).sorted() { complain("error: \(problem)") }
        if !problems.isEmpty { throw ExitCode.failure }
    }
}

/// The ACL requests (KIP-140).
package struct ACLSession {
    private let session: AdminSession

    package init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection) }

    package func describe(_ filters: [ACLFilter]) throws -> [ACLBinding] {
        guard let bindings = try describeIfEnabled(filters) else {
            throw Failure.failed(Self.problem(.securityDisabled, nil, needs: .describe))
        }
        return bindings
    }

    /// - Returns: nil if the cluster has no authorizer.
    package func describeIfEnabled(_ filters: [ACLFilter]) throws -> [ACLBinding]? {
        var found: Set<ACLBinding> = []
        for filter in filters {
            var request = DescribeAclsRequest()
            request.resourceTypeFilter = filter.resourceType?.rawValue ?? ACLFilter.anyCode
            request.resourceNameFilter = filter.resourceName?.text
            request.patternTypeFilter = filter.pattern.rawValue
            request.principalFilter = filter.principal?.text
            request.hostFilter = filter.host?.text
            request.operation = filter.operation?.rawValue ?? ACLFilter.anyCode
            request.permissionType = filter.permission?.rawValue ?? ACLFilter.anyCode
            let response = try session.call(request, versionMin: 1)
            let code = ErrorCode.of(response.errorCode)
            if code == .securityDisabled { return nil }
            if code != .none {
                throw Failure.failed(Self.problem(code, response.errorMessage, needs: .describe))
            }
            for resource in response.resources {
                for acl in resource.acls {
                    found.insert(
                        try Self.binding(
                            resource.resourceType, resource.resourceName, resource.patternType, acl.principal,
                            acl.host, acl.operation, acl.permissionType))
                }
            }
        }
        return found.sorted()
    }

    package static func creation(of bindings: [ACLBinding]) -> CreateAclsRequest {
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
        return request
    }

    package func create(_ bindings: [ACLBinding]) throws -> ACLOutcome {
        let response = try session.call(Self.creation(of: bindings), versionMin: 1)
        var outcome = ACLOutcome()
        for (binding, result) in zip(bindings, response.results) {
            if result.errorCode == 0 {
                outcome.changed.append(binding)
            } else {
                outcome.problems.append(
                    Self.problem(.of(result.errorCode), result.errorMessage, needs: .alter))
            }
        }
        return outcome
    }

    package func delete(_ filters: [ACLFilter]) throws -> ACLOutcome {
        var request = DeleteAclsRequest()
        request.filters = filters.map { filter in
            var deletion = DeleteAclsRequest.DeleteAclsFilter()
            deletion.resourceTypeFilter = filter.resourceType?.rawValue ?? ACLFilter.anyCode
            deletion.resourceNameFilter = filter.resourceName?.text
            deletion.patternTypeFilter = filter.pattern.rawValue
            deletion.principalFilter = filter.principal?.text
            deletion.hostFilter = filter.host?.text
            deletion.operation = filter.operation?.rawValue ?? ACLFilter.anyCode
            deletion.permissionType = filter.permission?.rawValue ?? ACLFilter.anyCode
            return deletion
        }
        let response = try session.call(request, versionMin: 1)
        var removed: Set<ACLBinding> = []
        var problems: [String] = []
        for result in response.filterResults {
            if result.errorCode != 0 {
                problems.append(Self.problem(.of(result.errorCode), result.errorMessage, needs: .alter))
            }
            for acl in result.matchingAcls {
                guard acl.errorCode == 0 else {
                    problems.append(Self.problem(.of(acl.errorCode), acl.errorMessage, needs: .alter))
                    continue
                }
                removed.insert(
                    try Self.binding(
                        acl.resourceType, acl.resourceName, acl.patternType, acl.principal, acl.host,
                        acl.operation, acl.permissionType))
            }
        }
        return ACLOutcome(changed: removed.sorted(), problems: problems)
    }

    /// Properties of one broker. A property that the broker withholds has no entry.
    /// - Returns: nil if this client may not read them.
    package func brokerProperties(_ names: [String]) throws -> [String: String]? {
        let view = try session.refresh()
        guard let id = view.brokers[view.controller] == nil ? view.brokers.keys.min() : view.controller else {
            return nil
        }
        var request = AdminRequests.describeConfigs(AdminRequests.brokerResource, ["\(id)"])
        request.resources[0].configurationKeys = names
        let response = try session.call(request, to: .broker(id))
        guard let result = response.results.first, result.errorCode == 0 else { return nil }
        var values: [String: String] = [:]
        for config in result.configs { values[config.name] = config.value }
        // Kafka treats the properties of its authorizer as sensitive.
        return result.configs.contains(where: \.isSensitive) ? nil : values
    }

    private static func problem(_ code: ErrorCode, _ message: String?, needs operation: ACLOperation)
        -> String
    {
        switch code {
        case .securityDisabled:
            "the cluster has no authorizer, so it has no ACLs; set authorizer.class.name on every broker"
        default: brokerProblem(code, message, needs: "\(operation.word) on the cluster")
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
            throw Failure.failed("the ACL for '\(name)' has a type that this version does not know; upgrade")
        }
        return ACLBinding(
            resourceType: type, resourceName: name.exact, patternType: pattern, principal: principal.exact,
            host: host, operation: operation, permission: permission)
    }
}
