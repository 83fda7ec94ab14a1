import Client
import Messages
package import Vocabulary

/// A transactional producer's requests to its coordinator (KIP-98, KIP-360, KIP-447).
package struct TransactionCoordination {
    package struct GroupOffsets: Sendable {
        let group: String
        let member: (id: String, epoch: Int32)
        package let offsets: [TopicPartition: Int64]

        package init(group: String, member: (id: String, epoch: Int32), offsets: [TopicPartition: Int64]) {
            (self.group, self.member, self.offsets) = (group, member, offsets)
        }
    }

    package private(set) var identity: (id: String, producerID: Int64, epoch: Int16)
    private let timeoutMs: Int32
    private let connection: any AdminConnection
    private var added: Set<TopicPartition> = []
    private var mayBeOpen: Bool = false
    private var needsEpoch: Bool = true
    /// Permanent. Once the id has expired, the coordinator would let this producer fence its successor.
    private var isFenced: Bool = false

    package init(id: String, timeoutMs: Int32, _ connection: any AdminConnection) {
        (identity, self.timeoutMs, self.connection) = ((id, -1, -1), timeoutMs, connection)
    }

    private var route: AdminRoute { .transaction(identity.id.exact) }

    /// After an abort, a new epoch fences the requests that are still on their way.
    /// - Returns: whether the identity has changed, so that sequence numbers start at 0.
    package mutating func begin() throws -> Bool {
        if isFenced { throw ClientError.broker(.producerFenced, nil) }
        if mayBeOpen { try abort() }
        guard needsEpoch else { return false }
        var request = InitProducerIdRequest()
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        request.transactionTimeoutMs = timeoutMs
        let response = try connection.call(request, to: route, versionMin: 4, versionMax: 4)
        isFenced = ErrorCode.of(response.errorCode) == .producerFenced
        try ClientError.check(response.errorCode)
        (identity.producerID, identity.epoch, needsEpoch) = (
            response.producerId, response.producerEpoch, false
        )
        return true
    }

    package mutating func add(_ places: [TopicPartition]) throws {
        let new = places.filter { !added.contains($0) }
        if new.isEmpty { return }
        var request = AddPartitionsToTxnRequest()
        (request.v3AndBelowTransactionalId, request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch) =
            identity
        request.v3AndBelowTopics = new.byTopic.map { name, places in
            var topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
            (topic.name, topic.partitions) = (name, places.map(\.partition))
            return topic
        }
        mayBeOpen = true
        try Self.check(try connection.call(request, to: route, versionMax: 3).errors(in: 3...3))
        added.formUnion(new)
    }

    package mutating func add(_ positions: GroupOffsets) throws {
        if positions.offsets.isEmpty { return }
        var (addition, request) = (AddOffsetsToTxnRequest(), TxnOffsetCommitRequest())
        (addition.transactionalId, addition.producerId, addition.producerEpoch) = identity
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        (addition.groupId, request.groupId) = (positions.group, positions.group)
        (request.memberId, request.generationIdOrMemberEpoch) = positions.member
        request.topics = positions.offsets.keys.byTopic.map { name, places in
            var topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic()
            topic.name = name
            topic.partitions = places.map { place in
                var part = TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition()
                (part.partitionIndex, part.committedOffset) = (place.partition, positions.offsets[place]!)
                return part
            }
            return topic
        }
        mayBeOpen = true
        try ClientError.check(try connection.call(addition, to: route, versionMax: 3).errorCode)
        try Self.check(
            try connection.call(request, to: .group(positions.group.exact), versionMin: 3, versionMax: 3)
                .errors(in: 3...3))
    }

    package mutating func commit() throws { try ClientError.check(try end(commits: true).rawValue) }

    /// A refusal means that the transaction has ended already, or that the producer is fenced, which `begin` reports.
    package mutating func abort() throws {
        needsEpoch = true
        _ = try end(commits: false)
        mayBeOpen = false
    }

    private mutating func end(commits: Bool) throws -> ErrorCode {
        added = []
        guard mayBeOpen else { return .none }
        var request = EndTxnRequest()
        (request.transactionalId, request.producerId, request.producerEpoch) = identity
        request.committed = commits
        let code = ErrorCode.of(try connection.call(request, to: route, versionMax: 3).errorCode)
        if code.isRetriable { throw ClientError.broker(code, nil) }
        mayBeOpen = code != .none
        return code
    }

    private static func check(_ errors: Set<ErrorCode>) throws {
        if let cause = errors.first(where: { $0 != .operationNotAttempted }) ?? errors.first {
            throw ClientError.broker(cause, nil)
        }
    }
}
