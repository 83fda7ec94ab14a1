package import BrokerRuntime
import Vocabulary
import Wire

/// The handlers of one loop. Executes the requests that a dispatcher has routed to that loop.
package final class LocalHandlers {
    private let responder: Responder
    private let auditLimit: FailedChangeLimit = FailedChangeLimit()
    private var handlers: [Int16: (RoutedRequest) -> Void] = [:]

    package init(responder: Responder) { self.responder = responder }

    package func register<Handler: APIHandler>(_ handler: Handler) {
        handlers[Handler.Request.apiKey] = { [responder, auditLimit] routed in
            var at = 0
            do throws(WireError) {
                let request = try Handler.Request(
                    routed.body.span.bytes, &at, version: routed.context.version)
                handler.execute(request, routed.context, by: responder, auditLimit: auditLimit)
            } catch {
                invariantFailed("a routed \(Handler.Request.self) does not decode: \(error)")
            }
        }
    }

    package func execute(_ request: RoutedRequest) {
        guard let handler = handlers[request.context.apiKey] else {
            invariantFailed("API \(request.context.apiKey) was routed to a loop without its handler")
        }
        handler(request)
    }
}
