import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// CreateAcls (30). Creating an ACL that exists succeeds. Source: KIP-140, KIP-290.
struct CreateAclsHandler: AnyBrokerHandler, AuditedHandler {
    typealias Request = CreateAclsRequest

    let changes: SecurityChanges

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(request.creations.map { _ in MetadataError(error) })
    }

    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        zip(request.creations, response.results).map { creation, result in
            let acl = (try? ACLBinding(creation))?.description ?? "with an invalid code"
            return AdminChange(Access(.alter, .cluster), "create ACL \(acl)", error: result.errorCode)
        }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard changes.loop.broker.config.authorizer != nil else {
            return reply.send(Self.response(request.creations.map { _ in MetadataError.noAuthorizer }))
        }
        let acls = request.creations.map { creation in
            Result { () throws(MetadataError) in try ACLBinding(creation) }
        }
        changes.submitEach(acls, as: SecurityCommand.createACLs) { reply.send(Self.response($0)) }
    }

    private static func response(_ errors: [MetadataError?]) -> Response {
        .init(results: errors.map { .init(errorCode: $0?.code.rawValue ?? 0, errorMessage: $0?.message) })
    }
}
