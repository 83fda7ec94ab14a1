import Messages
import Records

/// Keeps repeating the only batches of several idempotent producers, long after they have left the local logs.
final class LateRetrier: ClientDriver {
    let pauseMs: Int = 150
    private unowned let cluster: Cluster
    private let log: RecordLedger
    private let coordinator: CoordinatorConnection = CoordinatorConnection(.transaction, key: nil)
    private let scratch: CodecScratch = CodecScratch()
    private var batches: [(bytes: [UInt8], didAppend: (Int64) -> Void)] = []

    init(log: RecordLedger, cluster: Cluster) { (self.log, self.cluster) = (log, cluster) }

    func act(as client: KafkaClient) {
        guard log.exists, !log.mayRepeatBatches else { return }
        let world = cluster.world
        guard let batch = batches.randomElement(using: &world.workload), !world.workload.once(in: 8) else {
            return addProducer(client)
        }
        guard let leader = cluster.leader(of: log.id)?.node.host, client.isConnected(to: leader) else {
            return
        }
        let request = ProduceRequest(
            topic: log.topicName, batches: [(log.partition, batch.bytes)], timeoutMs: 1000)
        client.ask(request, version: 10, at: leader, patienceMs: 2000) { response in
            guard let result = response.responses.first?.partitionResponses.first, result.errorCode == 0
            else { return }
            batch.didAppend(result.baseOffset)
        }
    }

    private func addProducer(_ client: KafkaClient) {
        let request = InitProducerIdRequest(transactionalId: nil)
        coordinator.ask(request, version: 4, client) { [self] response in
            guard response.errorCode == 0 else { return }
            var builder = BatchBuilder(codec: .none)
            (builder.producerID, builder.producerEpoch, builder.baseSequence) = (
                response.producerId, response.producerEpoch, 0
            )
            let didAppend = RecordFactory(log: log).append(1, to: &builder, in: nil)
            batches.append((builder.finish(scratch: scratch), didAppend))
        }
    }
}
