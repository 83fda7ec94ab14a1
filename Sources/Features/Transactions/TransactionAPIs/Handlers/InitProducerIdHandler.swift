import BrokerRuntime
import Messages
import Requests
import Transactions
import Vocabulary

/// InitProducerId (22). Source: KIP-98, KIP-360.
struct InitProducerIdHandler: APIHandler {
    typealias Request = InitProducerIdRequest

    let loop: LoopEnvironment
    let transactions: TransactionCoordinator

    /// `route` checks a producer without a transactional id.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        guard let id = request.transactionalId else { return [] }
        return [Access(.write, transactionalID: id)]
            + (request.enable2Pc ? [Access(.twoPhaseCommit, transactionalID: id)] : [])
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        if let id = request.transactionalId {
            return Route(to: router.coordinator(.transaction, of: id), .toCoordinator)
        }
        // KIP-679.
        let denied = router.denial(of: Access(.idempotentWrite, .cluster))
        return Route(to: denied ?? .here)
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        InitProducerIdResponse(error)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        if let id = request.transactionalId { return transactions.initProducer(id, request, reply) }
        guard (request.producerId == -1) == (request.producerEpoch == -1) else {
            return reply.fail(.invalidRequest)
        }
        // A producer that already has an id gets a new one, as in Kafka. Without a transactional id, the broker
        // cannot tell whether the sender owns that id, and an epoch bump would fence the owner.
        let callback = LoopCallback<Int64?>(on: loop.id) { id in
            // All clients retry this code. Some take the others as fatal.
            guard let id else { return reply.fail(.coordinatorLoadInProgress) }
            reply.send(InitProducerIdResponse(producerId: id, producerEpoch: 0))
        }
        loop.post(.control(ProducerIDRequest.nextProducerID(callback)))
    }
}
