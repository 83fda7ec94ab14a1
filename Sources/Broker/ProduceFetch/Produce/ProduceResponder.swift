import BrokerRuntime
import Messages
import Replication
import Requests
import Vocabulary

/// Ends Produce requests: records the rejected batches and writes the responses.
final class ProduceResponder {
    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private var rejected: RefusedBatches = RefusedBatches()
    private var writer: FrameWriter = FrameWriter()

    init(loop: LoopEnvironment, connections: ClientConnections) {
        self.loop = loop
        self.connections = connections
    }

    // MARK: - Keeping a producer's batches in order

    /// Rejects a batch, and remembers that for its producer's next batches.
    func reject(_ pending: PendingProduce, _ result: Int, _ code: ErrorCode, _ message: String? = nil) {
        pending.setError(result, code, message)
        if let batch = pending.sent(result) { noteRejection(code, of: batch, pending) }
    }

    /// Only this loop then knows that the producer's next batches are out of order.
    private func noteRejection(
        _ code: ErrorCode, of batch: RefusedBatches.SentBatch, _ pending: PendingProduce
    ) {
        rejected.refused(code, batch, now: loop.now)
        if let end = rejected.end { pending.connection.stayOnLoop(until: end, loop.turn) }
    }

    var hasRejectedBatches: Bool { !rejected.isEmpty(now: loop.now) }

    func followsRejectedBatch(_ pending: PendingProduce, _ result: Int) -> Bool {
        pending.sent(result).map { rejected.isBehind($0, now: loop.now) } ?? false
    }

    /// Rejects a batch that follows a rejected one, because the leader does not know about that.
    /// - Returns: whether the batch may be forwarded.
    func admitForForwarding(_ batch: RemoteBatch, of pending: PendingProduce) -> Bool {
        guard let sent = pending.sent(batch.result) else { return true }
        if rejected.isBehind(sent, goingTo: batch.leader, now: loop.now) {
            if let end = rejected.end { pending.connection.stayOnLoop(until: end, loop.turn) }
            pending.setError(
                batch.result, .notEnoughReplicas,
                "an earlier batch from this producer was rejected; retry the batches in order")
            return false
        }
        rejected.sent(sent, to: batch.leader, now: loop.now)
        return true
    }

    func noteLeaderResult(_ pending: PendingProduce, _ result: Int) {
        guard let batch = pending.sent(result) else { return }
        let code = pending.results[result].error
        if code == .none { rejected.taken(batch) } else { noteRejection(code, of: batch, pending) }
    }

    // MARK: - Responses

    func respondIfComplete(_ pending: PendingProduce) {
        if pending.isWaiting { return }
        var waits = pending.commitWait.timing.phases(endingAt: loop.now)
        waits.throttle = Int64(pending.throttleMs) * 1_000_000
        loop.countProduceWaits(waits)
        var errors = ErrorCounts()
        for index in pending.results.indices where pending.results[index].error != .none {
            errors.add(
                ErrorTranslation(.produce, version: pending.version).translate(pending.results[index].error))
            loop.counters.produceErrors += 1
        }
        if pending.acks == 0 || pending.connection.isClosed {
            connections.count(pending.context, errors)
            return pending.acks == 0 ? endWithoutResponse(pending) : ()
        }
        write(pending)
        pending.connection.queue(for: pending.sequence).append(writer.bytes)
        connections.complete(
            pending.context, pending.sequence, on: pending.connection, bytes: writer.count, errors)
        if pending.throttleMs > 0 {
            connections.throttle(pending.connection, milliseconds: pending.throttleMs)
        }
    }

    /// With acks=0, closing the connection is the only way to report an error, as in Kafka.
    private func endWithoutResponse(_ pending: PendingProduce) {
        pending.connection.skipReply(pending.sequence)
        guard let failed = pending.results.first(where: { $0.error != .none }) else { return }
        connections.reject(
            pending.connection, "Closed a connection whose acks=0 batch was rejected.",
            [("error", failed.error.name), ("reason", failed.message ?? "")])
    }

    private func write(_ pending: PendingProduce) {
        let version = pending.version
        let flexible = version >= 9
        writer.reset()
        // The length, which is patched below.
        writer.int32(0)
        writer.int32(pending.context.correlationID)
        writer.noTags(flexible: flexible)
        writer.arrayCount(pending.topics.count, flexible: flexible)
        var next = 0
        var hints = LeaderHints()
        for topic in pending.topics {
            if version >= 13 { writer.uuid(topic.id) } else { writer.string(topic.name, flexible: flexible) }
            writer.arrayCount(topic.end - next, flexible: flexible)
            for result in pending.results[next..<topic.end] {
                write(result, version, flexible)
                if version >= 10, result.error != .none,
                    let leader = hints.leader(
                        of: topic.id, result.index, for: result.error, in: loop.view(for: pending.context))
                {
                    writer.uvarint(1)
                    writer.leader(leader, tag: 0)
                } else {
                    writer.noTags(flexible: flexible)
                }
            }
            next = topic.end
            writer.noTags(flexible: flexible)
        }
        if version >= 1 { writer.int32(pending.throttleMs) }
        if flexible { writer.tags(nodes: hints.named) }
        writer.patchInt32(Int32(writer.count - 4), at: 0)
    }

    private func write(_ result: PendingProduce.PartitionResult, _ version: Int16, _ flexible: Bool) {
        writer.int32(result.index)
        writer.int16(ErrorTranslation(.produce, version: version).translate(result.error).rawValue)
        writer.int64(result.baseOffset.value)
        if version >= 2 { writer.int64(result.appendTime.milliseconds) }
        if version >= 5 { writer.int64(result.startOffset.value) }
        guard version >= 8 else { return }
        writer.arrayCount(result.badRecords.count, flexible: flexible)
        for record in result.badRecords {
            writer.int32(record.index)
            writer.nullableString(record.message, flexible: flexible)
            writer.noTags(flexible: flexible)
        }
        writer.nullableString(result.message, flexible: flexible)
    }
}
