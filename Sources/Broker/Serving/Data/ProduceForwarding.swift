import Client
import Loops
import Messages
import Partitions
import Vocabulary

/// Partitions of a Produce request that other brokers lead: each leader gets its part, and the answers are put in their places.
extension DataLoop {
    /// A batch that is to go to its partition's leader.
    struct ForwardedBatch {
        let leader: BrokerID
        let topic: Topic
        /// The partition's place in the answer.
        let result: Int
        /// In the request's frame; nil: the client sent none, which is the leader's to refuse.
        let records: Range<Int>?
    }

    /// Sends what the request has for other brokers. Called once it is sure that it takes effect, and before the next one begins: so the
    /// leader gets a client's batches in their order.
    func forwardProduce(_ pending: PendingProduce, _ frame: UnsafeMutableRawBufferPointer) {
        if pending.elsewhere.isEmpty { return }
        pending.elsewhere.removeAll { !maySendOn($0, pending) }
        let byLeader = Dictionary(grouping: pending.elsewhere, by: \.leader)
        pending.elsewhere = []
        for leader in byLeader.keys.sorted() {
            let batches = byLeader[leader]!
            var topics: [ProduceCall.Topic] = []
            var byteCount = 0
            for batch in batches {
                let records = batch.records.map { Array(frame[$0]) } ?? []
                byteCount += records.count
                let part = ProduceCall.Part(index: pending.results[batch.result].index, records: records)
                if topics.last?.id == batch.topic.id {
                    topics[topics.count - 1].parts.append(part)
                } else {
                    topics.append(ProduceCall.Topic(name: batch.topic.name, id: batch.topic.id, parts: [part]))
                }
            }
            pending.othersAwaited += 1
            pending.connection.bytesAtPeers += byteCount
            // Who wants no answer is to learn of a refusal all the same, by the end of the connection.
            let call = ProduceCall(
                acks: pending.acks == 0 ? 1 : pending.acks, timeoutMs: pending.timeoutMs, topics: topics,
                versionMax: pending.version, transactionalID: pending.transactionalID)
            ask(
                leader, .produce(pending, results: batches.map(\.result), byteCount: byteCount), call,
                for: pending.connection, waitMs: pending.timeoutMs)
        }
    }

    /// A leader has answered its part.
    func produced(_ pending: PendingProduce, _ results: [Int], _ byteCount: Int, _ response: ProduceResponse) {
        let parts = response.responses.flatMap(\.partitionResponses)
        for (index, result) in results.enumerated() {
            guard index < parts.count, parts[index].index == pending.results[result].index else {
                fail(pending, result, .requestTimedOut, "the leader's response to the forwarded request omits this partition")
                continue
            }
            let part = parts[index]
            pending.results[result].error = ErrorCode(rawValue: part.errorCode) ?? .unknownServerError
            pending.results[result].message = part.errorMessage
            pending.results[result].badRecords = part.recordErrors.map {
                ($0.batchIndex, $0.batchIndexErrorMessage ?? "")
            }
            pending.results[result].baseOffset = Offset(part.baseOffset)
            pending.results[result].appendTime = Timestamp(milliseconds: part.logAppendTimeMs)
            pending.results[result].startOffset = Offset(part.logStartOffset)
            noteAnswer(pending, result)
        }
        pending.throttleMs = max(pending.throttleMs, response.throttleTimeMs)
        leaderIsDone(pending, byteCount)
    }

    func produceFailed(
        _ pending: PendingProduce, _ results: [Int], _ byteCount: Int, _ failure: PeerClient<ForwardedRequest>.Failure
    ) {
        for result in results {
            switch failure {
            case .unsent(let why):
                fail(pending, result, .notLeaderOrFollower, "the partition's leader cannot be reached: \(why)")
            // To say that this broker does not lead would say that nothing was written.
            case .unanswered(let why):
                fail(pending, result, .requestTimedOut, "the partition's leader did not respond: \(why)")
            }
        }
        leaderIsDone(pending, byteCount)
    }

    private func leaderIsDone(_ pending: PendingProduce, _ byteCount: Int) {
        pending.othersAwaited -= 1
        pending.connection.bytesAtPeers -= byteCount
        markDirty(pending.connection)  // It may be read on.
        endProduce(pending)
    }
}
