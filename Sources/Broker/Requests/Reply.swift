package import BrokerRuntime
package import Vocabulary
package import Wire

/// Sends the response to one request. A handler may keep it until the response is ready.
package struct Reply<Response: ResponseMessage> {
    package let untyped: UntypedReply

    package var context: RequestContext { untyped.context }
    package var version: Int16 { untyped.context.version }

    /// A response above the size limit closes the connection.
    package func send(_ response: Response) { send(encoded: EncodedResponse(response, for: context)) }

    package func send(_ response: Response, ifTooLarge error: ErrorCode) {
        untyped.send(EncodedResponse(response, for: context), ifTooLarge: error)
    }

    package func send(encoded response: EncodedResponse) { untyped.send(response) }

    /// Sends the handler's error response.
    package func fail(_ error: ErrorCode) { untyped.fail(error) }

    /// Closes the client's connection instead of responding. Responses that are already queued are still sent.
    /// - Returns: false if the request did not come from a connection of this loop. It then still needs a response.
    package func closeConnection() -> Bool { untyped.closeConnection() }
}

/// A `Reply` for a response that is already encoded. Code that holds one needs no generic metadata at run time.
package final class UntypedReply {
    let context: RequestContext
    private let responder: Responder
    private let errorResponse: (ErrorCode, RequestContext) -> EncodedResponse
    fileprivate var auditor: ((EncodedResponse) -> Void)?

    fileprivate init(
        _ context: RequestContext, _ responder: Responder,
        errorResponse: @escaping (ErrorCode, RequestContext) -> EncodedResponse
    ) {
        self.context = context
        self.responder = responder
        self.errorResponse = errorResponse
    }

    func send(_ response: EncodedResponse) {
        auditor?(response)
        responder.send(response, for: context)
    }

    package func send(_ response: EncodedResponse, ifTooLarge error: ErrorCode) {
        if response.isTooLarge { fail(error) } else { send(response) }
    }

    package func fail(_ error: ErrorCode) { send(errorResponse(error, context)) }

    func closeConnection() -> Bool { responder.closeConnection(of: context) }
}

extension APIHandler {
    /// Runs a request that has reached its destination.
    func execute(
        _ request: Request, _ context: RequestContext, by responder: Responder, auditLimit: FailedChangeLimit
    ) {
        let reply = Self.reply(to: request, context, by: responder)
        reply.untyped.auditor = Self.auditor(
            of: request, context, in: responder.turn, limit: auditLimit, catalogues: responder.catalogues)
        handle(request, reply)
    }

    static func reply(to request: Request, _ context: RequestContext, by responder: Responder) -> Reply<
        Response
    > {
        Reply(
            untyped: UntypedReply(context, responder) { error, context in
                EncodedResponse(errorResponse(to: request, error, version: context.version), for: context)
            })
    }
}
