import Messages
import Records
import Vocabulary

/// The producer id and sequence numbers of one producer. Retries a batch until it is acknowledged.
final class IdempotentWriter {
    private(set) var identity: (id: Int64, epoch: Int16)?
    private let topic: RetainedTopic
    private let transactionalID: String?
    private let router: StickyRouter
    private var sequences: [Int32: Int32] = [:]
    private var pending: (record: KeyedRecord, bytes: [UInt8])?

    init(_ topic: RetainedTopic, transactionalID: String?, router: StickyRouter) {
        (self.topic, self.transactionalID, self.router) = (topic, transactionalID, router)
    }

    func initialize(_ client: KafkaClient) {
        let request = InitProducerIdRequest(transactionalId: transactionalID, transactionTimeoutMs: 60_000)
        let target: StickyRouter.Target =
            transactionalID.map { .coordinator(.transaction, key: $0) } ?? .anyBroker
        router.send(request, version: 4, to: target, client, errorCode: \.errorCode) {
            [self] response, error in
            if error == .none { adopt(id: response.producerId, epoch: response.producerEpoch) }
        }
    }

    func adopt(id: Int64, epoch: Int16) { (identity, sequences, pending) = ((id, epoch), [:], nil) }

    /// Forgets the identity if the error ends the producer's epoch.
    func handle(_ error: ErrorCode) {
        switch error {
        case .producerFenced, .invalidProducerEpoch, .invalidTxnState, .invalidProducerIdMapping,
            .transactionAbortable, .unknownProducerId:
            identity = nil
        default: break
        }
    }

    /// Call this with the same partition until `didAppend` runs or the identity is lost.
    func produce(to partition: Int32, version: Int16, _ client: KafkaClient, didAppend: @escaping () -> Void)
    {
        let batch = pending ?? makeBatch(for: partition)
        pending = batch
        let request = ProduceRequest(
            topic: topic.name, batches: [(partition, batch.bytes)], transactionalID: transactionalID,
            timeoutMs: 30_000)
        router.send(
            request, version: version, to: .leader(partition: partition), client,
            errorCode: \.responses.first?.partitionResponses.first?.errorCode
        ) { [self, world = client.world] response, error in
            if error == .outOfOrderSequenceNumber {
                world.fail("valid batches are accepted", "\(topic.name)-\(partition) returned \(error)")
            }
            guard error == .none, let result = response.responses.first?.partitionResponses.first else {
                return handle(error)
            }
            topic.didAcknowledge(batch.record, partition: partition, offset: result.baseOffset)
            sequences[partition, default: 0] += 1
            pending = nil
            didAppend()
        }
    }

    private func makeBatch(for partition: Int32) -> (record: KeyedRecord, bytes: [UInt8]) {
        var builder = BatchBuilder()
        (builder.producerID, builder.producerEpoch) = identity!
        (builder.baseSequence, builder.isTransactional) = (sequences[partition] ?? 0, transactionalID != nil)
        let record = topic.appendRecord(of: partition, to: &builder)
        return (record, builder.finish())
    }
}
