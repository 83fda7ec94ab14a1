package import BrokerRuntime
package import Messages
package import Metadata
package import Vocabulary
package import Wire

/// The handler of one API. Each loop that executes the API has its own instance.
package protocol APIHandler: SendableMetatype {
    associatedtype Request: RequestMessage
    typealias Response = Request.Response

    /// The permissions that the whole request needs. It is rejected if any one is missing.
    ///
    /// Where each resource has its own result, `route` sends the denied ones to `Destination.denied`, or `handle`
    /// checks them with `Permissions`. Listings are filtered in `handle`.
    static func accesses(of request: Request, version: Int16) -> [Access]

    /// Where the request runs.
    static func route(_ request: Request, with router: Router) -> Route<Request>

    /// The response that reports `error` for everything in the request.
    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response

    /// Must respond exactly once, now or later.
    func handle(_ request: Request, _ reply: Reply<Response>)

    /// Receives the response of a request that this loop executes. `AuditedHandler` implements it.
    static func auditor(
        of request: Request, _ context: RequestContext, in turn: LoopTurn, limit: FailedChangeLimit,
        catalogues: ConfigCatalogues
    ) -> (
        (EncodedResponse) -> Void
    )?
}

/// A response that reports the failure of a whole request in its top-level error code alone.
package protocol ErrorCodeResponse: ResponseMessage {
    var errorCode: Int16 { get set }
}

extension APIHandler where Request.Response: ErrorCodeResponse {
    package static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = Response()
        response.errorCode = error.rawValue
        return response
    }
}

/// An API that every broker can answer by itself.
package protocol AnyBrokerHandler: APIHandler {}

extension AnyBrokerHandler {
    package static func route(_ request: Request, with router: Router) -> Route<Request> { Route(to: .here) }
}

/// Produce and Fetch, which parse the receive buffer in place and write their responses by hand. They run on
/// the connection's loop. They authorize each topic, and forward the partitions that other brokers lead, themselves.
package protocol InPlaceHandler: AnyObject, SendableMetatype {
    associatedtype Request: RequestMessage

    /// The versions that `handle` takes and ApiVersions lists.
    static var versions: ClosedRange<Int16> { get }

    /// - Parameter request: valid until the next `flush`.
    func handle(_ request: InPlaceRequest) throws(WireError)

    /// Completes what the requests since the last call have staged.
    func flush()
}

package struct InPlaceRequest {
    /// Without the header. Handlers may change it.
    package let body: UnsafeMutableRawBufferPointer
    package let context: RequestContext
    package let connection: BrokerConnection
    package let sequence: UInt64

    /// The same request, after its body was copied out of the receive buffer.
    package func moved(to body: UnsafeMutableRawBufferPointer) -> InPlaceRequest {
        InPlaceRequest(body: body, context: context, connection: connection, sequence: sequence)
    }
}

/// An API and the versions that this broker accepts.
package struct ServedAPI: Sendable {
    package let key: Int16
    package let versions: ClosedRange<Int16>

    /// An API is served in all its stable versions.
    package init<Handler: APIHandler>(_ handler: Handler.Type) {
        key = Handler.Request.apiKey
        versions = ApiKey(rawValue: key)?.validVersions ?? Handler.Request.validVersions
    }

    package init<Handler: InPlaceHandler>(inPlace handler: Handler.Type) {
        (key, versions) = (Handler.Request.apiKey, Handler.versions)
    }
}

extension ApiVersionsResponse.ApiVersion {
    package init(_ api: ServedAPI) {
        self.init(apiKey: api.key, minVersion: api.versions.lowerBound, maxVersion: api.versions.upperBound)
    }
}
