import BrokerRuntime
import Messages
import Metadata
import Partitions
import Requests
import Transactions
import Vocabulary

/// AddOffsetsToTxn (25): adds a group's offsets partition to a transaction. Source: KIP-98.
struct AddOffsetsToTxnHandler: APIHandler {
    typealias Request = AddOffsetsToTxnRequest

    let loop: LoopEnvironment
    let transactions: TransactionCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.write, transactionalID: request.transactionalId), Access(.read, group: request.groupId)]
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(to: router.coordinator(.transaction, of: request.transactionalId), .toCoordinator)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        if loop.topic(of: .group) != nil { return add(request, reply) }
        // No client has looked for a group coordinator yet. KafkaJS would not retry an error.
        let created = LoopCallback<[ExactText: ErrorCode]>(on: loop.id) { _ in add(request, reply) }
        loop.post(.control(ControllerCall.createTopics([CoordinatorKind.group.topic], created)))
    }

    private func add(_ request: Request, _ reply: Reply<Response>) {
        guard let topic = loop.topology.image.topic(named: CoordinatorKind.group.topic) else {
            return reply.fail(.coordinatorNotAvailable)
        }
        var offsets = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(name: topic.name)
        offsets.partitions = [
            CoordinatorKind.partition(of: request.groupId, count: topic.partitionCount)
        ]
        let addition = Addition(
            id: request.transactionalId, producerID: request.producerId, epoch: request.producerEpoch,
            topics: [offsets])
        transactions.add(addition, request, reply) { result in
            Response(errorCode: result.topicResults[0].resultsByPartition[0].partitionErrorCode)
        }
    }
}

extension AddOffsetsToTxnResponse: ErrorCodeResponse {}
