import BrokerRuntime
import Messages
import Requests

/// EndTxn (26). Responds when the outcome is committed; the markers follow. Source: KIP-98, KIP-890.
struct EndTxnHandler: APIHandler {
    let transactions: TransactionCoordinator

    static func accesses(of request: EndTxnRequest, version: Int16) -> [Access] {
        [Access(.write, transactionalID: request.transactionalId)]
    }

    static func route(_ request: EndTxnRequest, with router: Router) -> Route<EndTxnRequest> {
        Route(to: router.coordinator(.transaction, of: request.transactionalId), .toCoordinator)
    }

    func handle(_ request: EndTxnRequest, _ reply: Reply<EndTxnResponse>) {
        transactions.end(request, reply)
    }
}

extension EndTxnResponse: ErrorCodeResponse {}
