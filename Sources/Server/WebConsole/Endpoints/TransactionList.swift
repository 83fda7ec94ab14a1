import Admin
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
        let operations = TransactionOperations(call.admin)
        let hasCoordinators = call.image.topic(named: TopicName.transactionState) != nil
        let wanted = call.parameters["open"]?.isTrue == true ? Self.openStates : []
        let page = call.page(hasCoordinators ? try operations.list(states: wanted) : [], key: \.id)
        let states = try operations.describe(page.items.map(\.id)).filter { $0.errorCode == 0 }
        let described = Dictionary(states.map { ($0.transactionalId.exact, $0) }) { first, _ in first }
        return page.json { entry in
            let own = described[entry.id.exact]
            let state = own?.transactionState ?? entry.state
            return [
                "transactionalId": .string(entry.id), "state": .string(state),
                "producerId": .int(entry.producerID),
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
