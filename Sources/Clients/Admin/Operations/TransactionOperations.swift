package import Messages
package import Vocabulary

package struct TransactionOperations {
    package typealias Listed = (id: String, state: String, producerID: Int64, coordinator: BrokerID)

    package struct UnknownStateError: Error {
        package let state: String
    }

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    /// - Throws: `ResourceError` for a broker's refusal.
    package func list(states: [String], producers: [Int64] = [], pattern: String? = nil) throws -> [Listed] {
        let request = ListTransactionsRequest(
            stateFilters: states, producerIdFilters: producers, transactionalIdPattern: pattern)
        let responses = try connection.callCoordinators(request, versionMin: pattern == nil ? 0 : 2)
        return try responses.flatMap { broker, response -> [Listed] in
            if let state = response.unknownStateFilters.first { throw UnknownStateError(state: state) }
            try ResourceError.check(
                response.errorCode, nil, broker == .none ? "transactions" : "broker \(broker)")
            return response.transactionStates.map {
                ($0.transactionalId, $0.transactionState, $0.producerId, broker)
            }
        }.sorted { $0.id.exact < $1.id.exact }
    }

    /// - Parameter ids: of one coordinator, unless the broker forwards.
    package func describe(_ ids: [String]) throws -> [DescribeTransactionsResponse.TransactionState] {
        let request = DescribeTransactionsRequest(transactionalIds: ids)
        return ids.isEmpty
            ? [] : try connection.call(request, to: .transaction(ids[0].exact)).transactionStates
    }
}
