import BrokerRuntime
import Client
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// Sends each leader its part of a Produce request, and merges the results.
struct ProduceForwarder {
    private typealias Outgoing = (batch: RemoteBatch, records: [UInt8])

    /// Twice the usual `metadata.max.age.ms`, after which a producer knows the new leader.
    private static let staleMetadataMs: Int64 = 600_000
    private static let retryMs: Int64 = 20
    private static let retriesMax: Int = 250

    private unowned let loop: LoopEnvironment
    private unowned let peers: PeerConnections
    private unowned let responder: ProduceResponder
    private let startedAt: Instant

    init(loop: LoopEnvironment, peers: PeerConnections, responder: ProduceResponder) {
        (self.loop, self.peers, self.responder, startedAt) = (loop, peers, responder, loop.now)
    }

    /// Must be called before the connection's next request begins, so that the leader gets the batches in order.
    func forward(_ pending: PendingProduce, _ body: UnsafeMutableRawBufferPointer) {
        let admitted = pending.remoteBatches.filter { responder.admitForForwarding($0, of: pending) }
        pending.remoteBatches = []
        let byLeader = Dictionary(grouping: admitted, by: \.leader)
        for leader in byLeader.keys.sorted() {
            send(
                byLeader[leader]!.map { ($0, $0.records.map { Array(body[$0]) } ?? []) }, of: pending,
                to: leader)
        }
    }

    /// Where a batch with acks=0 goes after a leader change. The only way to tell its producer is to close the
    /// connection, which would lose every request on it. The producer's next metadata refresh ends the forwarding.
    func newLeader(of topic: Topic, _ index: Int32, for pending: PendingProduce) -> BrokerID? {
        guard mayForward(pending), pending.connection.client.hasWrittenWithoutAcks || hasLedRecently,
            case .to(let leader) = loop.routes.hop(toLeaderOf: topic.id, index)
        else { return nil }
        return leader
    }

    /// Takes over a batch with acks=0 that was admitted just before a handover, and then refused at its append.
    /// - Returns: false if the refusal stands.
    func resend(
        _ records: @autoclosure () -> [UInt8], to partition: Partition, of pending: PendingProduce,
        _ result: Int
    ) -> Bool {
        guard mayForward(pending), let topic = loop.topic(id: partition.topicID) else {
            return false
        }
        let batch = RemoteBatch(leader: loop.nodeID, topic: topic, result: result, records: nil)
        retry((batch, records()), of: pending, rejectedBy: loop.nodeID, retries: 1)
        return true
    }

    private func mayForward(_ pending: PendingProduce) -> Bool {
        pending.acks == 0 && pending.context.origin.kind == .client
            && loop.broker.config.requestForwarding != .never
    }

    /// An idle producer may also remember what this broker led before its restart.
    private var hasLedRecently: Bool {
        let quorum = loop.broker.quorum
        let since: Instant =
            quorum.startedEmpty ? quorum.lastHandoverAt : max(startedAt, quorum.lastHandoverAt)
        return loop.now < since.adding(milliseconds: Self.staleMetadataMs)
    }

    private func send(
        _ batches: [Outgoing], of pending: PendingProduce, to leader: BrokerID, retries: Int = 0
    ) {
        var topics: [ProduceCall.Topic] = []
        for (batch, records) in batches {
            let part = ProduceCall.Part(index: pending.results[batch.result].index, records: records)
            if topics.last?.id == batch.topic.id {
                topics[topics.count - 1].parts.append(part)
            } else {
                topics.append(ProduceCall.Topic(name: batch.topic.name, id: batch.topic.id, parts: [part]))
            }
        }
        let byteCount = batches.reduce(0) { $0 + $1.records.count }
        pending.beginRemoteWait(byteCount: byteCount)
        if pending.acks == 0 { pending.connection.client.hasForwardedWithoutAcks = true }
        // With acks=0 the leader's error must still close the client's connection.
        let call = ProduceCall(
            acks: pending.acks == 0 ? 1 : pending.acks, timeoutMs: pending.timeoutMs, topics: topics,
            versionMax: pending.version, transactionalID: pending.transactionalID)
        let results = batches.map(\.batch.result)
        peers.forward(call, for: pending.context, to: leader, waitMs: pending.timeoutMs) {
            (outcome: Result<ProduceResponse, PeerFailure>) in
            switch outcome {
            case .success(let response): merge(response, into: results, of: pending)
            case .failure(let failure): for result in results { reject(result, of: pending, failure) }
            }
            if pending.acks == 0, retries < Self.retriesMax {
                for one in batches where pending.results[one.batch.result].error == .notLeaderOrFollower {
                    retry(one, of: pending, rejectedBy: leader, retries: retries + 1)
                }
            }
            pending.endRemoteWait(byteCount: byteCount, loop.turn)
            responder.respondIfComplete(pending)
        }
    }

    /// Nothing was written, and a producer with acks=0 will not try again. The next leader can be this broker.
    private func retry(_ one: Outgoing, of pending: PendingProduce, rejectedBy former: BrokerID, retries: Int)
    {
        let (result, byteCount): (Int, Int) = (one.batch.result, one.records.count)
        func leader() -> BrokerID {
            loop.topology.image.partition(one.batch.topic.id, pending.results[result].index)?.leader ?? .none
        }
        func resend() {
            guard case let next = leader(), next != .none else { return }
            (pending.results[result].error, pending.results[result].message) = (.none, nil)
            send([one], of: pending, to: next, retries: retries)
        }
        if leader() != former { return resend() }
        pending.beginRemoteWait(byteCount: byteCount)
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.retryMs)) {
            if peers.canForward(for: pending.connection) { resend() }
            pending.endRemoteWait(byteCount: byteCount, loop.turn)
            responder.respondIfComplete(pending)
        }
    }

    private func merge(_ response: ProduceResponse, into results: [Int], of pending: PendingProduce) {
        let parts = response.responses.flatMap(\.partitionResponses)
        for (position, result) in results.enumerated() {
            guard position < parts.count, parts[position].index == pending.results[result].index else {
                responder.reject(
                    pending, result, .requestTimedOut,
                    "the leader's response to the forwarded request omits this partition")
                continue
            }
            let part = parts[position]
            var merged = pending.results[result]
            (merged.error, merged.message) = (
                ErrorCode(rawValue: part.errorCode) ?? .unknownServerError, part.errorMessage
            )
            merged.badRecords = part.recordErrors.map { ($0.batchIndex, $0.batchIndexErrorMessage ?? "") }
            (merged.baseOffset, merged.startOffset) = (Offset(part.baseOffset), Offset(part.logStartOffset))
            merged.appendTime = Timestamp(milliseconds: part.logAppendTimeMs)
            pending.results[result] = merged
            responder.noteLeaderResult(pending, result)
        }
        pending.throttleMs = max(pending.throttleMs, response.throttleTimeMs)
    }

    private func reject(_ result: Int, of pending: PendingProduce, _ failure: PeerFailure) {
        switch failure {
        case .unsent(let reason):
            responder.reject(
                pending, result, .notLeaderOrFollower, "the partition's leader cannot be reached: \(reason)")
        // NOT_LEADER_OR_FOLLOWER would claim that nothing was written.
        case .unanswered(let reason):
            responder.reject(
                pending, result, .requestTimedOut, "the partition's leader did not respond: \(reason)")
        }
    }
}
