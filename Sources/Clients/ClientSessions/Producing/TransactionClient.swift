import Admin
import Client
import Messages
import Vocabulary

/// A consumer's positions, which a transaction commits with its records.
package struct ConsumedOffsets: Sendable {
    let group: String
    let member: (id: String, epoch: Int32)
    let topicIDs: [String: TopicID]
    let checkpoints: Checkpoints
    /// The group's offsets as the consumer knows them. Empty for a member, which its epoch protects.
    let expected: [TopicPartition: Int64]
}

/// A transactional producer's requests to the coordinators, one operation at a time (KIP-98, KIP-360, KIP-447).
final class TransactionClient {
    typealias Finish = (SessionError?, Instant) -> Void

    let channel: CoordinatorChannel = CoordinatorChannel()
    private(set) var identity: (id: String, producerID: Int64, epoch: Int16)
    private(set) var added: Set<TopicPartition> = []
    private(set) var mayBeOpen: Bool = false
    private let timeoutMs: Int32
    private let retryMs: Int64
    private var needsEpoch: Bool = true
    /// Permanent. Once the id has expired, the coordinator would let this producer fence its successor.
    private var isFenced: Bool = false

    init(id: String, timeoutMs: Int32, retryMs: Int64) {
        (identity, self.timeoutMs, self.retryMs) = ((id, -1, -1), timeoutMs, retryMs)
    }

    /// After an abort or a retry, a new epoch fences the requests that are still on their way.
    func begin(at now: Instant, then finish: @escaping Finish) {
        if isFenced { return finish(.cluster(.broker(.producerFenced, nil)), now) }
        if mayBeOpen {
            return abort(at: now) { [unowned self] in $0 == nil ? begin(at: $1, then: finish) : finish($0, $1)
            }
        }
        if exchange(&channel.hasStrayRequest, with: false) { needsEpoch = true }
        guard needsEpoch else { return finish(nil, now) }
        var request = InitProducerIdRequest()
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        request.transactionTimeoutMs = timeoutMs
        let fail: Finish = { [unowned self] in
            isFenced = $0 == .cluster(.broker(.producerFenced, nil))
            finish($0, $1)
        }
        send(MessageCall(request, versionMin: 4, versionMax: 4), at: now, fail: fail) {
            [unowned self] response, now in
            (identity.producerID, identity.epoch, needsEpoch) = (
                response.producerId, response.producerEpoch, false
            )
            finish(nil, now)
        }
    }

    func add(_ places: [TopicPartition], at now: Instant, then finish: @escaping Finish) {
        var request = AddPartitionsToTxnRequest()
        (request.v3AndBelowTransactionalId, request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch) =
            identity
        request.v3AndBelowTopics = places.byTopic.map { name, places in
            .init(name: name, partitions: places.map(\.partition))
        }
        mayBeOpen = true
        send(MessageCall(request, versionMax: 3), at: now, fail: finish) { [unowned self] _, now in
            added.formUnion(places)
            finish(nil, now)
        }
    }

    func commit(with offsets: ConsumedOffsets?, at now: Instant, then finish: @escaping Finish) {
        guard let offsets, !offsets.checkpoints.isEmpty else {
            return end(commits: true, at: now, then: finish)
        }
        var addition = AddOffsetsToTxnRequest()
        (addition.transactionalId, addition.producerId, addition.producerEpoch) = identity
        (addition.groupId, mayBeOpen) = (offsets.group, true)
        let fail: Finish = {
            finish($0 == .cluster(.broker(.unknownTopicOrPartition, nil)) ? Self.inputDeleted : $0, $1)
        }
        send(MessageCall(addition, versionMax: 3), at: now, fail: finish) { [unowned self] _, now in
            checkExpected(of: offsets, at: now, fail: fail) { [unowned self] now in
                send(request(for: offsets), to: .group(offsets.group.exact), at: now, fail: fail) {
                    [unowned self] _, now in
                    checkTopics(of: offsets, at: now) { [unowned self] in
                        $0 == nil ? end(commits: true, at: $1, then: finish) : finish($0, $1)
                    }
                }
            }
        }
    }

    /// A refusal means that the transaction has ended already, or that the producer is fenced, which `begin` reports.
    func abort(at now: Instant, then finish: @escaping Finish) {
        needsEpoch = true
        end(commits: false, at: now) { [unowned self] error, now in
            if case .cluster(.broker(let code, _)) = error, !code.isRetriable { mayBeOpen = false }
            finish(mayBeOpen ? error : nil, now)
        }
    }

    private static let inputDeleted: SessionError = .conflict(
        "a topic that the transaction has read was deleted")

    /// A predecessor may have committed after the consumer's lookup, and before this producer has fenced it.
    /// This follows AddOffsetsToTxn, which waits until the last transaction is complete.
    private func checkExpected(
        of offsets: ConsumedOffsets, at now: Instant, fail: @escaping Finish,
        then succeed: @escaping (Instant) -> Void
    ) {
        if offsets.expected.isEmpty { return succeed(now) }
        let call = OffsetFetchRequest.call(
            for: [offsets.group], in: Array(offsets.expected.keys), isStable: false)
        send(call, to: .group(offsets.group.exact), at: now, fail: fail) { response, now in
            for topic in response.groups.flatMap(\.topics) {
                for part in topic.partitions where part.committedOffset >= 0 {
                    let place = TopicPartition(topic: topic.name, partition: part.partitionIndex)
                    guard offsets.expected[place] == part.committedOffset else {
                        return fail(.conflict("\(place): another client has committed an offset"), now)
                    }
                }
            }
            succeed(now)
        }
    }

    private func request(for offsets: ConsumedOffsets) -> MessageCall<TxnOffsetCommitRequest> {
        var request = TxnOffsetCommitRequest()
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        (request.groupId, (request.memberId, request.generationIdOrMemberEpoch)) = (
            offsets.group, offsets.member
        )
        request.topics = offsets.checkpoints.keys.byTopic.map { name, places in
            var topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic(name: name)
            topic.partitions = places.map { place in
                let position = offsets.checkpoints[place]!.position
                return TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition(
                    partitionIndex: place.partition, committedOffset: position.offset,
                    committedLeaderEpoch: position.leaderEpoch)
            }
            return topic
        }
        return MessageCall(request, versionMin: 3, versionMax: 3)
    }

    /// That request has no topic ids, so its offsets may have gone to a re-created topic. They have not if the group's
    /// coordinator still has the old id afterwards, and a later deletion removes them.
    private func checkTopics(of offsets: ConsumedOffsets, at now: Instant, then finish: @escaping Finish) {
        let request = MetadataRequest(
            topics: offsets.checkpoints.keys.byTopic.map { name, _ in .init(name: name) },
            allowAutoTopicCreation: false)
        channel.send(
            MessageCall(request, versionMin: 4, versionMax: 12), to: .group(offsets.group.exact),
            retriesUntil: now.adding(milliseconds: retryMs)
        ) {
            finish(.cluster($0), $1)
        } then: { response, now in
            finish(
                response.topics.allSatisfy { offsets.topicIDs[$0.name ?? ""] == $0.topicId }
                    ? nil : Self.inputDeleted, now)
        }
    }

    private func end(commits: Bool, at now: Instant, then finish: @escaping Finish) {
        added = []
        guard mayBeOpen else { return finish(nil, now) }
        var request = EndTxnRequest()
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        request.committed = commits
        send(MessageCall(request, versionMax: 3), at: now, fail: finish) { [unowned self] _, now in
            mayBeOpen = false
            finish(nil, now)
        }
    }

    /// Any error in the response fails the request.
    private func send<Request>(
        _ call: MessageCall<Request>, to key: CoordinatorChannel.Key? = nil, at now: Instant,
        fail: @escaping Finish,
        then succeed: @escaping (Request.Response, Instant) -> Void
    ) {
        channel.send(
            call, to: key ?? .transaction(identity.id.exact), retriesUntil: now.adding(milliseconds: retryMs)
        ) {
            fail(.cluster($0), $1)
        } then: { response, now in
            let codes = response.errors(in: call.versions).sorted { $0.rawValue < $1.rawValue }
            guard let cause = codes.first(where: { $0 != .operationNotAttempted }) ?? codes.first else {
                return succeed(response, now)
            }
            fail(.cluster(.broker(cause, nil)), now)
        }
    }
}
