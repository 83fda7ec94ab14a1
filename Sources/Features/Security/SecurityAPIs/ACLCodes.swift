import Messages
import Metadata
import Vocabulary

// Between the codes of the ACL APIs and the values of the cluster image.

extension MetadataError {
    static let noAuthorizer: MetadataError = MetadataError(.securityDisabled, "No Authorizer is configured.")
}

extension ACLBinding {
    init(_ creation: CreateAclsRequest.AclCreation) throws(MetadataError) {
        self.init(
            resourceType: try value(of: creation.resourceType, "resourceType"),
            resourceName: creation.resourceName.exact,
            patternType: try value(of: creation.resourcePatternType, "patternType"),
            principal: creation.principal.exact, host: creation.host,
            operation: try value(of: creation.operation, "operation"),
            permission: try value(of: creation.permissionType, "permissionType"))
    }
}

extension ACLFilter {
    init(_ request: DescribeAclsRequest) throws(MetadataError) {
        try self.init(
            request.resourceTypeFilter, request.resourceNameFilter, request.patternTypeFilter,
            request.principalFilter, request.hostFilter, request.operation, request.permissionType)
    }

    init(_ filter: DeleteAclsRequest.DeleteAclsFilter) throws(MetadataError) {
        try self.init(
            filter.resourceTypeFilter, filter.resourceNameFilter, filter.patternTypeFilter,
            filter.principalFilter, filter.hostFilter, filter.operation, filter.permissionType)
    }

    private init(
        _ resourceType: Int8, _ resourceName: String?, _ pattern: Int8, _ principal: String?, _ host: String?,
        _ operation: Int8, _ permission: Int8
    ) throws(MetadataError) {
        self.init()
        if resourceType != anyCode {
            self.resourceType = try value(of: resourceType, "resourceType") as ACLResourceType
        }
        self.resourceName = resourceName?.exact
        self.pattern = try value(of: pattern, "patternType")
        self.principal = principal?.exact
        self.host = host?.exact
        if operation != anyCode { self.operation = try value(of: operation, "operation") as ACLOperation }
        if permission != anyCode {
            self.permission = try value(of: permission, "permissionType") as ACLPermission
        }
    }
}

/// ANY has this code in all four enumerations.
private let anyCode: Int8 = 1

private func value<Value: RawRepresentable<Int8>>(of code: Int8, _ field: String) throws(MetadataError)
    -> Value
{
    if let value = Value(rawValue: code) { return value }
    // Only the pattern types have a code 2 that is not a value.
    let name = code == anyCode ? "ANY" : code == 2 ? "MATCH" : "UNKNOWN"
    throw MetadataError(.invalidRequest, "Invalid \(field) \(name)")
}
