package import BrokerRuntime
package import Metadata
import Vocabulary

/// An API that changes the cluster. The broker that executes a request logs its changes when it responds.
package protocol AuditedHandler: APIHandler {
    /// One entry for each change that the request asked for. None if it only validates.
    static func changes(_ request: Request, _ response: Request.Response, version: Int16) -> [AdminChange]

    /// By default, all requests but the broker's internal ones.
    static func isAudited(_ origin: RequestOrigin) -> Bool
}

extension AuditedHandler {
    package static func isAudited(_ origin: RequestOrigin) -> Bool { origin.kind != .local }

    package static func auditor(
        of request: Request, _ context: RequestContext, in turn: LoopTurn, limit: FailedChangeLimit,
        catalogues: ConfigCatalogues
    ) -> (
        (EncodedResponse) -> Void
    )? {
        guard isAudited(context.origin) else { return nil }
        return { encoded in
            let (apiKey, version) = (context.apiKey, context.version)
            let response: Request.Response =
                encoded.decoded(apiKey: apiKey, version: version)
                ?? errorResponse(to: request, .unknownServerError, version: version)
            AdminChange.audit(
                changes(request, response, version: version), of: context, in: turn, limit: limit,
                catalogues: catalogues)
        }
    }
}

extension APIHandler {
    package static func auditor(
        of request: Request, _ context: RequestContext, in turn: LoopTurn, limit: FailedChangeLimit,
        catalogues: ConfigCatalogues
    ) -> (
        (EncodedResponse) -> Void
    )? { nil }
}
