import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// DescribeAcls (29). Source: KIP-140, KIP-290.
struct DescribeAclsHandler: AnyBrokerHandler {
    let loop: ControlEnvironment

    static func accesses(of request: DescribeAclsRequest, version: Int16) -> [Access] {
        [Access(.describe, .cluster)]
    }

    static func errorResponse(to request: DescribeAclsRequest, _ error: ErrorCode, version: Int16)
        -> DescribeAclsResponse
    {
        response(MetadataError(error))
    }

    func handle(_ request: DescribeAclsRequest, _ reply: Reply<DescribeAclsResponse>) {
        do throws(MetadataError) {
            guard loop.broker.config.authorizer != nil else {
                throw MetadataError(.securityDisabled, "No Authorizer is configured on the broker")
            }
            try loop.image.require(.security)
            reply.send(
                Self.response(loop.image.acls.matching(try ACLFilter(request))), ifTooLarge: .policyViolation)
        } catch {
            reply.send(Self.response(error))
        }
    }

    private static func response(_ error: MetadataError) -> DescribeAclsResponse {
        var response = DescribeAclsResponse()
        (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
        return response
    }

    /// - Parameter acls: sorted, so that those of one pattern are adjacent.
    private static func response(_ acls: [ACLBinding]) -> DescribeAclsResponse {
        var response = DescribeAclsResponse()
        var previous: ACLBinding?
        for acl in acls {
            if previous?.resourceType != acl.resourceType || previous?.patternType != acl.patternType
                || previous?.resourceName != acl.resourceName
            {
                var resource = DescribeAclsResponse.DescribeAclsResource()
                resource.resourceType = acl.resourceType.rawValue
                resource.resourceName = acl.resourceName.text
                resource.patternType = acl.patternType.rawValue
                response.resources.append(resource)
            }
            previous = acl
            var entry = DescribeAclsResponse.AclDescription()
            (entry.principal, entry.host) = (acl.principal.text, acl.host)
            (entry.operation, entry.permissionType) = (acl.operation.rawValue, acl.permission.rawValue)
            response.resources[response.resources.count - 1].acls.append(entry)
        }
        return response
    }
}
