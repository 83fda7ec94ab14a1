import BrokerRuntime
import GroupAPIs
import Messages
import Metadata
import Partitions
import Requests
import Shares
import Vocabulary

/// DeleteShareGroupOffsets (92): deletes the queues of a share group without members, by topic. Source: KIP-932.
struct DeleteShareGroupOffsetsHandler: APIHandler {
    typealias Request = DeleteShareGroupOffsetsRequest

    let loop: LoopEnvironment
    let shares: ShareGroupAdmin

    /// `handle` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.delete, group: request.groupId)]
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard shares.isEnabled else { return reply.fail(.unsupportedVersion) }
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        let permissions = loop.permissions(for: reply.context)
        var response = DeleteShareGroupOffsetsResponse()
        response.responses = request.topics.map { wanted in
            let denial = permissions.denial(of: Access(.read, topic: wanted.topicName))
            let id = denial == nil ? loop.topology.image.topic(named: wanted.topicName)?.id : nil
            var result = DeleteShareGroupOffsetsResponse.DeleteShareGroupOffsetsResponseTopic()
            (result.topicName, result.topicId) = (wanted.topicName, id ?? .zero)
            if id == nil { result.errorCode = (denial ?? .unknownTopicOrPartition).rawValue }
            return result
        }
        var change = AlterShareStateRequest()
        change.groupId = request.groupId
        change.deletedTopics = response.responses.filter { $0.errorCode == 0 }.map(\.topicId)
        if change.deletedTopics.isEmpty { return reply.send(response) }
        shares.alter(change, creates: false) { result in
            switch result {
            case .failure(let error):
                response = Self.errorResponse(to: request, error.code, version: reply.version)
                response.errorMessage = error.message
            case .success(let changed):
                let deleted = Set(changed.deletedTopics)
                for (index, topic) in response.responses.enumerated()
                where topic.errorCode == 0 && !deleted.contains(topic.topicId) {
                    response.responses[index].errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                    response.responses[index].errorMessage = "The group has no offsets for this topic."
                }
            }
            reply.send(response)
        }
    }
}

extension DeleteShareGroupOffsetsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let access = Access(.delete, group: request.groupId)
        guard response.errorCode == 0 else {
            return [AdminChange(access, "delete share offsets", error: response.errorCode)]
        }
        return response.responses.map { topic in
            AdminChange(access, "delete share offsets of \(topic.topicName)", error: topic.errorCode)
        }
    }
}

extension DeleteShareGroupOffsetsResponse: ErrorCodeResponse {}
