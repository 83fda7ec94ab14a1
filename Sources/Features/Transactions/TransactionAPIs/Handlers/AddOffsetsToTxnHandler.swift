package import BrokerRuntime
package import Messages
import Partitions
package import Requests
import Transactions
package import Vocabulary

/// AddOffsetsToTxn (25): adds a group's offsets partition to a transaction. Source: KIP-98.
package final class AddOffsetsToTxnHandler: APIHandler {
    private let loop: LoopEnvironment
    private let transactions: TransactionCoordinator

    package init(loop: LoopEnvironment, transactions: TransactionCoordinator) {
        self.loop = loop
        self.transactions = transactions
    }

    package static func accesses(of request: AddOffsetsToTxnRequest, version: Int16) -> [Access] {
        [Access(.write, transactionalID: request.transactionalId), Access(.read, group: request.groupId)]
    }

    package static func route(_ request: AddOffsetsToTxnRequest, with router: Router) -> Route<
        AddOffsetsToTxnRequest
    > {
        Route(to: router.coordinator(.transaction, of: request.transactionalId), .toCoordinator)
    }

    package static func errorResponse(to request: AddOffsetsToTxnRequest, _ error: ErrorCode, version: Int16)
        -> AddOffsetsToTxnResponse
    {
        var response = AddOffsetsToTxnResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: AddOffsetsToTxnRequest, _ reply: Reply<AddOffsetsToTxnResponse>) {
        guard let topic = loop.topology.topic(named: CoordinatorKind.group.topic) else {
            // No client has looked for a group coordinator yet. This one retries.
            loop.post(
                .control(
                    ControllerCall.createTopics(
                        [CoordinatorKind.group.topic], LoopCallback(on: loop.id) { _ in })))
            return reply.fail(.coordinatorNotAvailable)
        }
        var offsets = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
        offsets.name = topic.name
        offsets.partitions = [
            CoordinatorKind.partition(of: request.groupId, count: Int32(topic.partitions.count))
        ]
        let addition = Addition(
            id: request.transactionalId, producerID: request.producerId, epoch: request.producerEpoch,
            topics: [offsets])
        transactions.add(addition, request, reply) { result in
            var response = AddOffsetsToTxnResponse()
            response.errorCode = result.topicResults[0].resultsByPartition[0].partitionErrorCode
            return response
        }
    }
}
