package import Loops
package import Messages
import Metadata
package import Requests
package import Upkeep
package import Vocabulary

/// DeleteTopics (20), by name or, from version 6, by id. Source: KIP-4, KIP-516.
package final class DeleteTopicsHandler: AnyBrokerHandler {
    private let loop: ControlEnvironment
    private let controller: ControllerClient

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    package static func accesses(of request: DeleteTopicsRequest, version: Int16) -> [Access] {
        topics(in: request, version: version).map { Access(.delete, topic: $0.name ?? "", id: $0.id) }
    }

    package static func errorResponse(to request: DeleteTopicsRequest, _ error: ErrorCode, version: Int16)
        -> DeleteTopicsResponse
    {
        var response = DeleteTopicsResponse()
        response.responses = topics(in: request, version: version).map {
            result($0.name, $0.id, MetadataError(error))
        }
        return response
    }

    package func handle(_ request: DeleteTopicsRequest, _ reply: Reply<DeleteTopicsResponse>) {
        var response = DeleteTopicsResponse()
        var references: [TopicReference] = []
        let isForced = reply.context.clientID == InternalTopic.forceDeleteClientID
        for (name, id) in Self.topics(in: request, version: reply.version) {
            if !isForced, let name = name ?? loop.image.topic(id)?.name,
                let rules = InternalTopic(named: name)
            {
                response.responses.append(Self.result(name, id, rules.deletionError))
            } else if (name == nil) != (id == .zero) {
                references.append(name.map { .name($0) } ?? .id(id))
            } else {
                let reason =
                    name == nil
                    ? "Neither topic name nor id were specified."
                    : "You may not specify both topic name and topic id."
                response.responses.append(Self.result(name, id, MetadataError(.invalidRequest, reason)))
            }
        }
        controller.submit(
            .deleteTopics(references), deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { outcome in
            if case .done(.topicsDeleted(let deleted)) = outcome {
                response.responses += deleted.map { Self.result($0.name, $0.id, $0.error) }
            } else {
                response.responses += references.map { reference in
                    switch reference {
                    case .name(let name): Self.result(name, .zero, outcome.failure)
                    case .id(let id): Self.result(nil, id, outcome.failure)
                    }
                }
            }
            reply.send(response)
        }
    }

    private static func topics(in request: DeleteTopicsRequest, version: Int16) -> [(
        name: String?, id: TopicID
    )] {
        version >= 6 ? request.topics.map { ($0.name, $0.topicId) } : request.topicNames.map { ($0, .zero) }
    }

    private static func result(_ name: String?, _ id: TopicID, _ error: MetadataError?)
        -> DeleteTopicsResponse.DeletableTopicResult
    {
        var result = DeleteTopicsResponse.DeletableTopicResult()
        (result.name, result.topicId) = (name, id)
        (result.errorCode, result.errorMessage) = (error?.code.rawValue ?? 0, error?.message)
        return result
    }
}
