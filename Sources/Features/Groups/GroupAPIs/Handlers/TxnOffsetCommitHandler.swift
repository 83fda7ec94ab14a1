import BrokerRuntime
import CoordinatorRuntime
import Coordinators
import Groups
import Messages
import Partitions
import Replication
import Requests
import Vocabulary

/// TxnOffsetCommit (28): offsets that take effect with a transaction. Source: KIP-98, KIP-447, KIP-890.
final class TxnOffsetCommitHandler: APIHandler {
    typealias Request = TxnOffsetCommitRequest

    private let groups: GroupCoordinator
    private let verifier: TransactionVerifier

    init(groups: GroupCoordinator, verifier: TransactionVerifier) {
        self.groups = groups
        self.verifier = verifier
    }

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.write, transactionalID: request.transactionalId), Access(.read, group: request.groupId)]
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        let coordinator = router.coordinator(.group, of: request.groupId)
        guard router.hasAuthorizer, !request.topics.isEmpty else {
            return Route(to: coordinator, .toCoordinator)
        }
        return Route(request, topics: \.topics, \.partitions, results: \.topics, \.partitions, .toCoordinator)
        {
            router.denial(of: Access(.read, topic: $0.name, id: $0.topicId))
        } destination: { _, _ in
            coordinator
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        TxnOffsetCommitResponse(
            topics: request.topics.map { asked in
                .init(
                    name: asked.name, topicId: asked.topicId,
                    partitions: asked.partitions.map { partition in
                        .init(partitionIndex: partition.partitionIndex, errorCode: error.rawValue)
                    })
            })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: request.groupId, writes: true, request, reply) { [unowned self] shard in
            let producer = CoordinatorRecord.Producer(id: request.producerId, epoch: request.producerEpoch)
            guard groups[producersOf: shard].isVerified(producer) else {
                return verify(producer, request, reply, shard)
            }
            // If this cannot tell, the append rejects a fenced producer.
            let isFenced = shard.partition.storage.isFenced(producer.id, epoch: producer.epoch)
            if isFenced == true { return reply.fail(.invalidProducerEpoch) }
            let response = shard.machine.commit(request, version: reply.version)
            groups.runtime.flush(shard)
            groups.runtime.respond(reply, response, after: [shard.state(of: request.groupId)])
        }
    }

    private func verify(
        _ producer: CoordinatorRecord.Producer, _ request: TxnOffsetCommitRequest,
        _ reply: Reply<TxnOffsetCommitResponse>, _ shard: GroupCoordinator.Shard
    ) {
        groups[producersOf: shard].beginVerification(of: producer)
        let offsets = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(
            name: shard.partition.id.topic, partitions: [shard.index])
        var transaction = TransactionVerifier.Transaction()
        (transaction.transactionalId, transaction.topics) = (request.transactionalId, [offsets])
        (transaction.producerId, transaction.producerEpoch) = (producer.id, producer.epoch)
        // From version 5, the client no longer sends AddOffsetsToTxn.
        transaction.verifyOnly = reply.version < 5
        verifier.verify(transaction) { [unowned self] verdict in
            let error = verdict[shard.partition.id]
            if groups.runtime.isCurrent(shard) {
                groups[producersOf: shard].endVerification(of: producer, succeeded: error == .none)
            }
            if error == .none { return handle(request, reply) }
            reply.fail(TransactionVerifier.clientError(for: error, retriable: .coordinatorLoadInProgress))
        }
    }
}
