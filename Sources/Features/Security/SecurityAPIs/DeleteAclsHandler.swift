import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// DeleteAcls (31). The controller applies the filters, so they also match ACLs that this broker has not seen yet.
/// Source: KIP-140, KIP-290.
struct DeleteAclsHandler: AnyBrokerHandler, AuditedHandler {
    typealias Request = DeleteAclsRequest
    private typealias Match = Response.DeleteAclsMatchingAcl

    let changes: SecurityChanges

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(request.filters.map { _ in .failure(MetadataError(error)) })
    }

    /// One entry for each deleted ACL, and for each filter that failed: it may still have taken effect.
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let access = Access(.alter, .cluster)
        return zip(request.filters, response.filterResults).flatMap { filter, result -> [AdminChange] in
            guard result.errorCode != 0 else {
                return result.matchingAcls.map { AdminChange(access, "delete ACL \(describe($0))", error: 0) }
            }
            let scope =
                "resource \(filter.resourceNameFilter ?? "<any>") and principal \(filter.principalFilter ?? "<any>")"
            return [AdminChange(access, "delete ACLs of \(scope)", error: result.errorCode)]
        }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard changes.loop.broker.config.authorizer != nil else {
            return reply.send(Self.response(request.filters.map { _ in .failure(.noAuthorizer) }))
        }
        let filters = request.filters.map { filter in
            Result { () throws(MetadataError) in try ACLFilter(filter) }
        }
        changes.submitValid(filters, as: SecurityCommand.deleteACLs) {
            reply -> [Result<[ACLBinding], MetadataError>]? in
            guard case .deletedACLs(let matches) = reply else { return nil }
            return matches.map { .success($0) }
        } completion: {
            reply.send(Self.response($0))
        }
    }

    private static func response(_ outcomes: [Result<[ACLBinding], MetadataError>]) -> Response {
        var response = Response()
        response.filterResults = outcomes.map { outcome in
            var result = Response.DeleteAclsFilterResult()
            switch outcome {
            case .success(let acls): (result.matchingAcls, result.errorMessage) = (acls.map(match), nil)
            case .failure(let error):
                (result.errorCode, result.errorMessage) = (error.code.rawValue, error.message)
            }
            return result
        }
        return response
    }

    private static func match(_ acl: ACLBinding) -> Match {
        Match(
            errorMessage: nil, resourceType: acl.resourceType.rawValue, resourceName: acl.resourceName.text,
            patternType: acl.patternType.rawValue, principal: acl.principal.text, host: acl.host,
            operation: acl.operation.rawValue, permissionType: acl.permission.rawValue)
    }

    private static func describe(_ match: Match) -> String {
        let acl = CreateAclsRequest.AclCreation(
            resourceType: match.resourceType, resourceName: match.resourceName,
            resourcePatternType: match.patternType, principal: match.principal, host: match.host,
            operation: match.operation, permissionType: match.permissionType)
        return (try? ACLBinding(acl))?.description ?? "with an invalid code"
    }
}
