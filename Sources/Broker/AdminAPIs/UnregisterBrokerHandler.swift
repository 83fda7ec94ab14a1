import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// UnregisterBroker (64): removes a broker that will not come back.
struct UnregisterBrokerHandler: AnyBrokerHandler {
    let loop: ControlEnvironment
    let controller: ControllerClient

    static func accesses(of request: UnregisterBrokerRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster)]
    }

    func handle(_ request: UnregisterBrokerRequest, _ reply: Reply<UnregisterBrokerResponse>) {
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
    static func changes(
        _ request: UnregisterBrokerRequest, _ response: UnregisterBrokerResponse, version: Int16
    ) -> [AdminChange] {
        [
            AdminChange(
                Access(.alter, .cluster), "unregister broker \(request.brokerId)", error: response.errorCode)
        ]
    }
}

extension UnregisterBrokerResponse: ErrorCodeResponse {}
