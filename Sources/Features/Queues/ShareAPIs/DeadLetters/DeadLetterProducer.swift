import BrokerRuntime
import Messages
import Metadata
import Partitions
import Replication
import Requests
import Vocabulary

/// Writes a batch to a partition of any broker, with the guarantees of acks=all.
struct DeadLetterProducer {
    struct Problem {
        let message: String
        var isAboutSize: Bool = false
    }

    /// Receives nil once the batch is committed.
    typealias Completion = (Problem?) -> Void

    private static let timeoutMs: Int32 = 5000
    /// Just below the default `socket.request.max.bytes`, above which the leader would close the connection.
    private static let requestBytesMax: Int = (100 << 20) - 4096

    let loop: LoopEnvironment
    let writer: PartitionWriter
    let peers: PeerConnections

    func produce(_ batch: [UInt8], to topic: Topic, partition index: Int32, completion: @escaping Completion)
    {
        guard let leader = loop.topology.image.partition(topic.id, index)?.leader, leader != .none else {
            return completion(Problem(message: "partition \(index) has no leader"))
        }
        if leader == loop.nodeID { return append(batch, to: topic, partition: index, completion: completion) }
        guard batch.count <= Self.requestBytesMax else {
            return completion(Problem(message: "the batch is too large for a request", isAboutSize: true))
        }
        let part = ProduceRequest.PartitionProduceData(index: index, records: batch)
        let data = ProduceRequest.TopicProduceData(name: topic.name, partitionData: [part])
        let request = ProduceRequest(acks: -1, timeoutMs: Self.timeoutMs, topicData: [data])
        // Later versions identify topics by id.
        peers.call(request, versionMax: 12, to: leader, for: .deadLetters) { response in
            guard let result = response?.responses.first?.partitionResponses.first else {
                return completion(Problem(message: "broker \(leader) did not respond"))
            }
            let code = ErrorCode(rawValue: result.errorCode) ?? .unknownServerError
            let isAboutSize = code == .messageTooLarge || code == .recordListTooLarge
            completion(
                code == .none
                    ? nil : Problem(message: result.errorMessage ?? "\(code)", isAboutSize: isAboutSize))
        }
    }

    private func append(
        _ batch: [UInt8], to topic: Topic, partition index: Int32, completion: @escaping Completion
    ) {
        guard let partition = topic.partition(index) else {
            return completion(Problem(message: "partition \(index) is not open yet"))
        }
        if let refusal = partition.refusalToWrite(inSyncMin: topic.config.minInSyncReplicas) {
            return completion(Problem(message: refusal.message))
        }
        if partition.disk.standing == .full {
            return completion(Problem(message: "the log directory is full"))
        }
        writer.commit(batch, to: partition, timeoutMs: Self.timeoutMs) {
            completion($1.map { Problem(message: $0) })
        }
    }
}
