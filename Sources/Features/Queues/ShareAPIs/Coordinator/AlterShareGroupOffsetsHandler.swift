import BrokerRuntime
import GroupAPIs
import Messages
import Metadata
import Partitions
import Requests
import Shares
import Vocabulary

/// AlterShareGroupOffsets (91): resets queues that no member of the share group reads. Source: KIP-932.
struct AlterShareGroupOffsetsHandler: APIHandler {
    typealias Request = AlterShareGroupOffsetsRequest

    private typealias TopicResult = Response.AlterShareGroupOffsetsResponseTopic

    let loop: LoopEnvironment
    let shares: ShareGroupAdmin

    /// `handle` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId)]
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard shares.isEnabled else { return reply.fail(.unsupportedVersion) }
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        let permissions = loop.permissions(for: reply.context)
        var changes: [TopicID: [Int32: Int64]] = [:]
        let response = Response(responses: request.topics.map { check($0, permissions, &changes) })
        if changes.isEmpty { return reply.send(response) }
        var change = AlterShareStateRequest(groupId: request.groupId)
        change.topics = changes.sorted { $0.key < $1.key }.map { id, offsets in
            var topic = AlterShareStateRequest.Topic(
                topicId: id, partitionCount: loop.topology.image.topic(id)!.partitionCount)
            topic.resets = offsets.sorted { $0.key < $1.key }.map { .init(partition: $0, startOffset: $1) }
            return topic
        }
        shares.alter(change, creates: true) { [response] result in
            guard case .failure(let error) = result else { return reply.send(response) }
            var failure = Self.errorResponse(to: request, error.code, version: reply.version)
            failure.errorMessage = error.message
            reply.send(failure)
        }
    }

    private func check(
        _ wanted: Request.AlterShareGroupOffsetsRequestTopic,
        _ permissions: Permissions,
        _ changes: inout [TopicID: [Int32: Int64]]
    ) -> TopicResult {
        let denial = permissions.denial(of: Access(.read, topic: wanted.topicName))
        let known = denial == nil ? loop.topology.image.topic(named: wanted.topicName) : nil
        var topic = TopicResult(topicName: wanted.topicName, topicId: known?.id ?? .zero)
        topic.partitions = wanted.partitions.map { partition in
            var result = Response.AlterShareGroupOffsetsResponsePartition(
                partitionIndex: partition.partitionIndex)
            guard let known, (0..<known.partitionCount).contains(partition.partitionIndex) else {
                result.errorCode = (denial ?? .unknownTopicOrPartition).rawValue
                return result
            }
            if partition.startOffset < 0 {
                result.errorCode = ErrorCode.invalidRequest.rawValue
                result.errorMessage = "The start offset must not be negative."
            } else {
                changes[known.id, default: [:]][partition.partitionIndex] = partition.startOffset
            }
            return result
        }
        return topic
    }
}

extension AlterShareGroupOffsetsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let access = Access(.read, group: request.groupId)
        guard response.errorCode == 0 else {
            return [AdminChange(access, "reset share offsets", error: response.errorCode)]
        }
        return zip(request.topics, response.responses).flatMap { topic, results in
            let byError = Dictionary(grouping: zip(topic.partitions, results.partitions)) { $1.errorCode }
            return byError.keys.sorted().map { error in
                let offsets = byError[error]!.map { "\($0.0.partitionIndex)=\($0.0.startOffset)" }
                return AdminChange(
                    access, "reset share offsets of \(topic.topicName) \(offsets.joined(separator: ","))",
                    error: error)
            }
        }
    }
}

extension AlterShareGroupOffsetsResponse: ErrorCodeResponse {}
