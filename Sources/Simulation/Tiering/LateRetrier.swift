import Messages
import Records
import Vocabulary

/// Keeps repeating the only batches of several idempotent producers, long after they have left the local logs.
final class LateRetrier: ClientDriver {
    /// A follower that cannot reach the store gives up the state of these producers, and logs this.
    private static let warning: String = "Cannot load producer state from the object store"

    let pauseMs: Int = 150
    private unowned let cluster: Cluster
    private let log: TieredLog
    private let coordinator: CoordinatorConnection = CoordinatorConnection(.transaction, key: nil)
    private let scratch: CodecScratch = CodecScratch()
    private var batches: [(bytes: [UInt8], didAppend: (Int64) -> Void)] = []
    private var hasLostState: Bool = false

    init(log: TieredLog, cluster: Cluster) {
        (self.log, self.cluster) = (log, cluster)
        for node in cluster.nodes {
            node.didLog = { [unowned self] in if $0.hasPrefix(Self.warning) { hasLostState = true } }
        }
    }

    func act(as client: KafkaClient) {
        if hasLostState { return }
        let world = cluster.world
        guard let batch = batches.randomElement(using: &world.workload), !world.workload.once(in: 8) else {
            return addProducer(client)
        }
        guard let leader = cluster.leader(of: log.id)?.node.host, client.isConnected(to: leader) else {
            return
        }
        var partition = ProduceRequest.PartitionProduceData()
        (partition.index, partition.records) = (log.partition, batch.bytes)
        var topic = ProduceRequest.TopicProduceData()
        (topic.name, topic.partitionData) = (log.topicName, [partition])
        var request = ProduceRequest()
        (request.topicData, request.acks, request.timeoutMs) = ([topic], -1, 1000)
        client.ask(request, version: 10, at: leader, patienceMs: 2000) { response in
            guard let result = response.responses.first?.partitionResponses.first, result.errorCode == 0
            else { return }
            batch.didAppend(result.baseOffset)
        }
    }

    private func addProducer(_ client: KafkaClient) {
        var request = InitProducerIdRequest()
        request.transactionalId = nil
        coordinator.ask(request, version: 4, client) { [self] response in
            guard response.errorCode == 0 else { return }
            var builder = BatchBuilder(codec: .none)
            (builder.producerID, builder.producerEpoch, builder.baseSequence) = (
                response.producerId, response.producerEpoch, 0
            )
            let didAppend = log.append(1, to: &builder, in: nil)
            batches.append((builder.finish(scratch: scratch), didAppend))
        }
    }
}
