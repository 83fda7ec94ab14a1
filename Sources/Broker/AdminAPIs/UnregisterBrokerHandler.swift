package import BrokerRuntime
package import Messages
import Metadata
package import Requests
package import Replicas
package import Vocabulary

/// UnregisterBroker (64): removes a broker that will not come back.
package final class UnregisterBrokerHandler: AnyBrokerHandler {
    private let loop: ControlEnvironment
    private let controller: ControllerClient

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    package static func accesses(of request: UnregisterBrokerRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    package static func errorResponse(to request: UnregisterBrokerRequest, _ error: ErrorCode, version: Int16)
        -> UnregisterBrokerResponse
    {
        var response = UnregisterBrokerResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: UnregisterBrokerRequest, _ reply: Reply<UnregisterBrokerResponse>) {
        func respond(_ error: MetadataError?) {
            var response = UnregisterBrokerResponse()
            if let error {
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            }
            reply.send(response)
        }
        let id = BrokerID(request.brokerId)
        // A running broker would not notice, and its partitions would have no leader until it restarts.
        if loop.image.node(id)?.isFenced == false {
            return respond(MetadataError(.invalidRequest, "Broker \(id) is running: stop it first."))
        }
        controller.submit(.unregisterBroker(id)) { respond($0.error) }
    }
}

extension UnregisterBrokerHandler: AuditedHandler {
    package static func changes(
        _ request: UnregisterBrokerRequest, _ response: UnregisterBrokerResponse, version: Int16
    ) -> [AdminChange] {
        [
            AdminChange(
                Access(.alter, .cluster), "unregister broker \(request.brokerId)", error: response.errorCode)
        ]
    }
}
