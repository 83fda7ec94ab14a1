import BrokerRuntime
import CoordinatorRuntime
import HashTreeCollections
import Messages
import Metadata
import Requests
import Transactions
import Vocabulary

/// ListTransactions (66). Each loop lists its own shards. Source: KIP-664, KIP-994, KIP-1152.
final class ListTransactionsHandler: APIHandler {
    private let loop: LoopEnvironment
    private let transactions: TransactionCoordinator

    init(loop: LoopEnvironment, transactions: TransactionCoordinator) {
        self.loop = loop
        self.transactions = transactions
    }

    /// `handle` filters the transactional ids.
    static func accesses(of request: ListTransactionsRequest, version: Int16) -> [Access] { [] }

    static func route(_ request: ListTransactionsRequest, with router: Router) -> Route<
        ListTransactionsRequest
    > {
        Route(parts: router.allCoordinators(.transaction).map { ($0, request) }, .toCoordinator) {
            merged, part in
            if merged.errorCode == 0 { merged.errorCode = part.errorCode }
            merged.transactionStates += part.transactionStates
        }
        .afterMerge { response in
            if response.errorCode != 0 { response.transactionStates = [] }
            response.sortStates()
            // A shard that is moving can be listed by two brokers.
            var last: ExactText?
            response.transactionStates.removeAll { state in
                defer { last = state.transactionalId.exact }
                return last == state.transactionalId.exact
            }
        }
    }

    func handle(_ request: ListTransactionsRequest, _ reply: Reply<ListTransactionsResponse>) {
        let (shards, isComplete) = transactions.runtime.loadedShards()
        guard isComplete else {
            let isWaiting = transactions.runtime.awaitLoad(of: nil, request, reply) { [unowned self] in
                handle(request, reply)
            }
            return isWaiting ? () : reply.fail(.coordinatorLoadInProgress)
        }
        guard let filter = try? TransactionFilter(request, now: loop.turn.now.timestamp) else {
            return reply.fail(.invalidRegularExpression)
        }
        let (allows, acls) = (loop.permissions(for: reply.context).detached, loop.acls)
        let listing = TransactionListing(shards.map(\.machine), filter) { id in
            allows?(Access(.describe, .transactionalID(id)), acls) ?? true
        }
        loop.work.run(listing) { [unowned self] in
            transactions.runtime.respond(reply, listing.response, after: shards.map(\.wholeState))
        }
    }
}

/// Filters a snapshot of the transactional ids in the work pool, because there can be a million.
private final class TransactionListing: Work, @unchecked Sendable {
    private static let idsPerStep: Int = 1000

    private(set) var response: ListTransactionsResponse = ListTransactionsResponse()
    private let filter: TransactionFilter
    private let isVisible: @Sendable (ExactText) -> Bool
    private var sources: [TreeDictionary<ExactText, Transaction>.Iterator]

    init(
        _ machines: [TransactionShard], _ filter: TransactionFilter,
        isVisible: @escaping @Sendable (ExactText) -> Bool
    ) {
        self.filter = filter
        self.isVisible = isVisible
        sources = machines.map { $0.transactions.makeIterator() }
        response.unknownStateFilters = filter.unknownStates
    }

    func step() -> Bool {
        for _ in 0..<Self.idsPerStep {
            guard !sources.isEmpty else {
                response.sortStates()
                return false
            }
            guard let (id, transaction) = sources[sources.count - 1].next() else {
                sources.removeLast()
                continue
            }
            guard filter.wants(id.text, transaction), isVisible(id) else { continue }
            var state = ListTransactionsResponse.TransactionState()
            (state.transactionalId, state.producerId) = (id.text, transaction.producerID)
            state.transactionState = transaction.state.name
            response.transactionStates.append(state)
        }
        return true
    }
}

extension ListTransactionsResponse {
    fileprivate mutating func sortStates() {
        transactionStates.sort { $0.transactionalId.exact < $1.transactionalId.exact }
    }
}

extension ListTransactionsResponse: ErrorCodeResponse {}
