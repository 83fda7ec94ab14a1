import BrokerRuntime
import CoordinatorRuntime
import Messages
import Requests
import Transactions
import Vocabulary

/// DescribeTransactions (65). Source: KIP-664.
struct DescribeTransactionsHandler: APIHandler {
    typealias Request = DescribeTransactionsRequest

    let transactions: TransactionCoordinator

    /// `route` checks each transactional id, and `handle` filters the topics.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        var request = request
        request.transactionalIds = request.transactionalIds.uniqued { $0 }
        return Route(request, items: \.transactionalIds, results: \.transactionStates, .toCoordinator) {
            router.denial(of: Access(.describe, transactionalID: $0))
                ?? router.coordinator(.transaction, of: $0)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        .init(transactionStates: request.transactionalIds.uniqued { $0 }.map { .init($0, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let permissions = transactions.permissions(for: reply.context)
        var dependencies: [ShardState] = []
        var response = DescribeTransactionsResponse()
        response.transactionStates = request.transactionalIds.uniqued { $0 }.map { id in
            if id.isEmpty { return .init(id, .invalidRequest) }
            switch transactions.runtime.shard(for: id, writes: false) {
            case .failure(let error): return .init(id, error)
            case .success(let shard):
                dependencies.append(shard.state(of: id))
                var state = shard.machine.describe(id)
                state.topics.removeAll { !permissions.allows(Access(.describe, topic: $0.topic)) }
                return state
            }
        }
        transactions.runtime.respond(reply, response, after: dependencies)
    }
}
