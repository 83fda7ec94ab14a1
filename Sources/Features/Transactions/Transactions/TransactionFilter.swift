package import Coordinators
import HashTreeCollections
package import Messages
package import Vocabulary

/// Which transactions ListTransactions asks for. Source: KIP-664, KIP-1152 (patterns).
///
/// A pattern can be made so that it takes long for each id: not for a loop.
package struct TransactionFilter {
    private let states: Set<String>
    private let producerIDs: Set<Int64>
    private let ageMinMs: Int64
    private let pattern: NamePattern?
    private let now: Timestamp

    /// Nothing is in these here.
    private static let otherStates: Set<String> = ["Dead", "PrepareEpochFence"]

    package init(_ request: ListTransactionsRequest, now: Timestamp) throws(NamePattern.Problem) {
        let known = Self.otherStates.union(Transaction.State.allCases.map(\.name))
        states = Set(request.stateFilters.filter(known.contains))
        unknownStates = request.stateFilters.filter { !known.contains($0) }
        producerIDs = Set(request.producerIdFilters)
        ageMinMs = request.durationFilter
        if let text = request.transactionalIdPattern, !text.isEmpty { pattern = try NamePattern(text) } else { pattern = nil }
        self.now = now
    }

    package let unknownStates: [String]

    package func wants(_ id: String, _ transaction: Transaction) -> Bool {
        if !states.isEmpty || !unknownStates.isEmpty, !states.contains(transaction.state.name) { return false }
        if !producerIDs.isEmpty, !producerIDs.contains(transaction.producerID) { return false }
        if ageMinMs >= 0, now.milliseconds - transaction.startedAt.milliseconds <= ageMinMs { return false }
        return pattern?.matches(id) ?? true
    }
}

extension TransactionShard {
    /// For DescribeTransactions.
    package func describe(_ id: String) -> DescribeTransactionsResponse.TransactionState {
        guard let transaction = current(id) else { return DescribeTransactionsResponse.TransactionState(id, .transactionalIdNotFound) }
        return DescribeTransactionsResponse.TransactionState(
            transactionalId: id, transactionState: transaction.state.name,
            transactionTimeoutMs: transaction.timeoutMs,
            transactionStartTimeMs: transaction.startedAt.milliseconds, producerId: transaction.producerID,
            producerEpoch: transaction.epoch,
            topics: transaction.partitions.sorted { $0.key < $1.key }.map { name, partitions in
                .init(topic: name.text, partitions: partitions)
            })
    }
}

extension DescribeTransactionsResponse.TransactionState {
    package init(_ id: String, _ error: ErrorCode) {
        self.init(errorCode: error.rawValue, transactionalId: id)
    }
}
