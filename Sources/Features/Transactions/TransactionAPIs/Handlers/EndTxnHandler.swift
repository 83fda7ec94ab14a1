package import BrokerRuntime
package import Messages
package import Requests
import Transactions
package import Vocabulary

/// EndTxn (26). Responds when the outcome is committed; the markers follow. Source: KIP-98, KIP-890.
package final class EndTxnHandler: APIHandler {
    private let transactions: TransactionCoordinator

    package init(transactions: TransactionCoordinator) { self.transactions = transactions }

    package static func accesses(of request: EndTxnRequest, version: Int16) -> [Access] {
        [Access(.write, transactionalID: request.transactionalId)]
    }

    package static func route(_ request: EndTxnRequest, with router: Router) -> Route<EndTxnRequest> {
        Route(to: router.coordinator(.transaction, of: request.transactionalId), .toCoordinator)
    }

    package static func errorResponse(to request: EndTxnRequest, _ error: ErrorCode, version: Int16)
        -> EndTxnResponse
    {
        EndTxnResponse(error)
    }

    package func handle(_ request: EndTxnRequest, _ reply: Reply<EndTxnResponse>) {
        transactions.end(request, reply)
    }
}
