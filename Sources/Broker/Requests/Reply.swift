package import Loops
package import Vocabulary
package import Wire

/// Sends the response to one request. A handler may keep it until the response is ready.
package final class Reply<Response: ResponseMessage> {
    package let context: RequestContext
    private let responder: Responder
    private let errorResponse: (ErrorCode) -> Response

    init(_ context: RequestContext, _ responder: Responder, errorResponse: @escaping (ErrorCode) -> Response)
    {
        self.context = context
        self.responder = responder
        self.errorResponse = errorResponse
    }

    package var version: Int16 { context.version }

    /// A response above the size limit closes the connection.
    package func send(_ response: Response) { send(encoded: EncodedResponse(response, for: context)) }

    package func send(_ response: Response, ifTooLarge error: ErrorCode) {
        let encoded = EncodedResponse(response, for: context)
        if encoded.isTooLarge { fail(error) } else { send(encoded: encoded) }
    }

    package func send(encoded response: EncodedResponse) { responder.send(response, for: context) }

    /// Sends the handler's error response.
    package func fail(_ error: ErrorCode) { send(errorResponse(error)) }
}

extension APIHandler {
    static func reply(to request: Request, _ context: RequestContext, by responder: Responder) -> Reply<
        Response
    > {
        let version = context.version
        return Reply(context, responder) { errorResponse(to: request, $0, version: version) }
    }
}
