import CommitLog
import Loops
import Messages
import Metadata
import Partitions
import Records
import Replication
import Requests
import Vocabulary

/// Writes a batch to a partition of any broker, with the guarantees of acks=all.
struct DeadLetterProducer {
    /// Receives nil once the batch is committed, or else the problem.
    typealias Completion = (String?) -> Void

    private static let timeoutMs: Int32 = 5000

    let loop: LoopEnvironment
    let writer: PartitionWriter
    let peers: PeerConnections

    @_optimize(none)
    func produce(_ batch: [UInt8], to topic: Topic, partition index: Int32, completion: @escaping Completion)
    {
        guard let leader = loop.topology.image.partition(topic.id, index)?.leader, leader != .none else {
            return completion("partition \(index) has no leader")
        }
        if leader == loop.nodeID { return append(batch, to: topic, partition: index, completion: completion) }
        var (request, data, part) = (
            ProduceRequest(), ProduceRequest.TopicProduceData(), ProduceRequest.PartitionProduceData()
        )
        (part.index, part.records) = (index, batch)
        (data.name, data.partitionData) = (topic.name, [part])
        (request.acks, request.timeoutMs, request.topicData) = (-1, Self.timeoutMs, [data])
        // Later versions identify topics by id.
        peers.call(request, versionMax: 12, to: leader, for: .deadLetters) { response in
            guard let result = response?.responses.first?.partitionResponses.first else {
                return completion("broker \(leader) did not respond")
            }
            let code = ErrorCode(rawValue: result.errorCode) ?? .unknownServerError
            completion(code == .none ? nil : result.errorMessage ?? "\(code)")
        }
    }

    @_optimize(none)
    private func append(
        _ batch: [UInt8], to topic: Topic, partition index: Int32, completion: @escaping Completion
    ) {
        guard let partition = topic.partition(index) else {
            return completion("partition \(index) is not open yet")
        }
        if let refusal = partition.refusalToWrite(inSyncMin: topic.config.minInSyncReplicas) {
            return completion(refusal.message)
        }
        if partition.disk.standing == .full { return completion("the log directory is full") }
        if batch.count > topic.config.log.maxMessageBytes {
            return completion("max.message.bytes is too small")
        }
        var batch = batch
        batch.withUnsafeMutableBytes { bytes in
            guard let header = try? BatchHeader(bytes.bytes, at: 0) else {
                invariantFailed("a locally built batch has no valid header")
            }
            var items = [AppendItem(bytes: bytes, header: header, transaction: .known)]
            let appended = writer.append(&items, to: partition, awaitsCommit: true)
            guard appended.failure == nil, case .appended(let base, _) = items[0].outcome else {
                return completion(appended.failure?.message ?? "the log rejected the batch")
            }
            let waiter = Waiter(completion)
            let end = base + Int64(header.lastOffsetDelta) + 1
            writer.awaitCommit(of: appended, on: partition, upTo: end, waiter, tag: 0)
            writer.setTimeout(of: waiter, milliseconds: Self.timeoutMs)
            // The commit may have happened within the append.
            writer.wake(loop.id.bit, for: partition)
        }
    }

    private final class Waiter: CommitWaiter {
        var commitWait: CommitWait = CommitWait()
        private var completion: Completion?

        init(_ completion: @escaping Completion) { self.completion = completion }

        func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) { completion.take()?(message) }
        func commitWaitEnded() { completion.take()?(nil) }
    }
}
