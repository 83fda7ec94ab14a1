import Admin
import ClientRuntime
import JSONValues
import Messages
import Metadata
import Vocabulary

struct TransactionList {
    private static let openStates: [String] = [
        "Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence",
    ]

    let call: APICall

    func json() throws -> JSON {
        var listed: [ListTransactionsResponse.TransactionState] = []
        if call.image.topic(named: TopicName.transactionState) != nil {
            var request = ListTransactionsRequest()
            request.stateFilters = call.parameters["open"]?.isTrue == true ? Self.openStates : []
            let response = try call.admin.call(request)
            try APIError.check(response.errorCode, about: "transactions")
            listed = response.transactionStates
        }
        let page = call.page(listed, key: \.transactionalId)
        var request = DescribeTransactionsRequest()
        request.transactionalIds = page.items.map(\.transactionalId)
        let states =
            page.items.isEmpty
            ? [] : try call.kafka.call(request).transactionStates.filter { $0.errorCode == 0 }
        let described = Dictionary(states.map { ($0.transactionalId.exact, $0) }) { first, _ in first }
        return page.json { entry in
            let own = described[entry.transactionalId.exact]
            let state = own?.transactionState ?? entry.transactionState
            return [
                "transactionalId": .string(entry.transactionalId), "state": .string(state),
                "producerId": .int(entry.producerId),
                "producerEpoch": .of(own?.producerEpoch), "timeoutMs": .of(own?.transactionTimeoutMs),
                "startTime": Self.openStates.contains(state) ? .of(own?.transactionStartTimeMs) : .null,
                "topics": .array(
                    (own?.topics ?? []).map {
                        ["topic": .string($0.topic), "partitions": .of($0.partitions)]
                    }),
            ]
        }
    }
}
