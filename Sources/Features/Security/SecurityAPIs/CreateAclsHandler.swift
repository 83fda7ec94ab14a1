import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// CreateAcls (30). Creating an ACL that exists succeeds. Source: KIP-140, KIP-290.
struct CreateAclsHandler: AnyBrokerHandler, AuditedHandler {
    let changes: SecurityChanges

    static func accesses(of request: CreateAclsRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    static func errorResponse(to request: CreateAclsRequest, _ error: ErrorCode, version: Int16)
        -> CreateAclsResponse
    {
        response(request.creations.map { _ in MetadataError(error) })
    }

    static func changes(_ request: CreateAclsRequest, _ response: CreateAclsResponse, version: Int16)
        -> [AdminChange]
    {
        zip(request.creations, response.results).map { creation, result in
            let acl = (try? ACLBinding(creation))?.description ?? "with an invalid code"
            return AdminChange(Access(.alter, .cluster), "create ACL \(acl)", error: result.errorCode)
        }
    }

    func handle(_ request: CreateAclsRequest, _ reply: Reply<CreateAclsResponse>) {
        guard changes.loop.broker.config.authorizer != nil else {
            return reply.send(Self.response(request.creations.map { _ in MetadataError.noAuthorizer }))
        }
        let acls = request.creations.map { creation in
            Result { () throws(MetadataError) in try ACLBinding(creation) }
        }
        changes.submitEach(acls, as: SecurityCommand.createACLs) { reply.send(Self.response($0)) }
    }

    private static func response(_ errors: [MetadataError?]) -> CreateAclsResponse {
        var response = CreateAclsResponse()
        response.results = errors.map { error in
            var result = CreateAclsResponse.AclCreationResult()
            (result.errorCode, result.errorMessage) = (error?.code.rawValue ?? 0, error?.message)
            return result
        }
        return response
    }
}
