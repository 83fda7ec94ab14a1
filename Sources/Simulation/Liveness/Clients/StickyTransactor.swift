import Messages
import Vocabulary

/// Writes to all partitions in each transaction. Each commit is a success.
///
/// Markers that do not arrive show as a stall of the next transaction.
final class StickyTransactor: ClientDriver {
    private let topic: RetainedTopic
    private let id: String
    /// Partitions are added implicitly, and each transaction has its own epoch (KIP-890).
    private let usesV2: Bool
    private let meter: ProgressMeter
    private let router: StickyRouter
    private let writer: IdempotentWriter
    private var hasAddedPartitions = false
    private var nextPartition: Int32 = 0
    private var idleUntil = Instant(nanoseconds: 0)

    let pauseMs = 40

    private var coordinator: StickyRouter.Target { .coordinator(.transaction, key: id) }

    init(_ topic: RetainedTopic, id: String, usesV2: Bool, meter: ProgressMeter) {
        (self.topic, self.id, self.usesV2, self.meter) = (topic, id, usesV2, meter)
        router = StickyRouter(topic: topic.name, meter: meter)
        writer = IdempotentWriter(topic, transactionalID: id, router: router)
    }

    func act(as client: KafkaClient) {
        if client.world.now < idleUntil { return }
        guard let identity = writer.identity else {
            (hasAddedPartitions, nextPartition) = (false, 0)
            return writer.initialize(client)
        }
        if !usesV2, !hasAddedPartitions { return addPartitions(as: identity, client) }
        if nextPartition == topic.partitions.upperBound { return commit(as: identity, client) }
        writer.produce(to: nextPartition, version: usesV2 ? 12 : 10, client) { [self] in nextPartition += 1 }
    }

    private func addPartitions(as identity: (Int64, Int16), _ client: KafkaClient) {
        let added = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(
            name: topic.name, partitions: Array(topic.partitions))
        var request = AddPartitionsToTxnRequest(v3AndBelowTransactionalId: id, v3AndBelowTopics: [added])
        (request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch) = identity
        router.send(
            request, version: 3, to: coordinator, client,
            errorCode: \.resultsByTopicV3AndBelow.first?.resultsByPartition.first?.partitionErrorCode
        ) { [self] _, error in
            hasAddedPartitions = error == .none
            writer.handle(error)
        }
    }

    private func commit(as identity: (Int64, Int16), _ client: KafkaClient) {
        var request = EndTxnRequest(transactionalId: id, committed: true)
        (request.producerId, request.producerEpoch) = identity
        router.send(request, version: usesV2 ? 5 : 3, to: coordinator, client, errorCode: \.errorCode) {
            [self, workload = client.workload] response, error in
            guard error == .none else { return writer.handle(error) }
            if usesV2 { writer.adopt(id: response.producerId, epoch: response.producerEpoch) }
            (hasAddedPartitions, nextPartition) = (false, 0)
            idleUntil = workload.world.now.adding(milliseconds: 700)
            workload.count(\.transactions)
            meter.succeeded()
        }
    }
}
