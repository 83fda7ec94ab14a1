import BrokerRuntime
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// DeleteTopics (20), by name or, from version 6, by id. Source: KIP-4, KIP-516.
struct DeleteTopicsHandler: AnyBrokerHandler {
    typealias Request = DeleteTopicsRequest

    let loop: ControlEnvironment
    let controller: ControllerClient

    /// `handle` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(
            responses: topics(in: request, version: version).map {
                result($0.name, $0.id, MetadataError(error))
            })
    }

    private func protection(of name: String) -> InternalTopic? {
        InternalTopic(named: name) ?? loop.deletionGuards.compactMap { $0(name, loop.image) }.first
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var response = Response()
        var references: [TopicReference] = []
        let isForced = reply.context.clientID == InternalTopic.forceDeleteClientID
        let permissions = loop.permissions(for: reply.context)
        let mayDeleteAll = Access(.delete, .anyTopic).alternative.map(permissions.allows) == true
        var quota = MutationQuota(loop.broker, reply.context, image: loop.image, strictFrom: 5)
        for (name, id) in Self.topics(in: request, version: reply.version) {
            if !mayDeleteAll, (name == nil) != (id == .zero), let denied = denial(name, id, permissions) {
                response.responses.append(denied)
            } else if !isForced, let name = name ?? loop.image.topic(id)?.name,
                let rules = protection(of: name)
            {
                response.responses.append(Self.result(name, id, rules.deletionError))
            } else if (name == nil) != (id == .zero) {
                let topic = name.map(loop.image.topic(named:)) ?? loop.image.topic(id)
                if let topic, !quota.admit(partitions: Int(topic.partitionCount), of: topic.name) {
                    response.responses.append(Self.result(name, id, MutationQuota.error))
                } else {
                    references.append(name.map { .name($0) } ?? .id(id))
                }
            } else {
                let reason =
                    name == nil
                    ? "Neither topic name nor id were specified."
                    : "You may not specify both topic name and topic id."
                response.responses.append(Self.result(name, id, MetadataError(.invalidRequest, reason)))
            }
        }
        response.throttleTimeMs = quota.throttleMs
        if references.isEmpty, !mayDeleteAll { return reply.send(response) }
        controller.submit(
            .deleteTopics(references), deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { outcome in
            if case .done(.topicsDeleted(let deleted)) = outcome {
                response.responses += deleted.map { Self.result($0.name, $0.id, $0.error) }
                quota.settle(rejected: deleted.filter { $0.error != nil }.compactMap(\.name))
                response.throttleTimeMs = quota.throttleMs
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

    /// Only a principal that may describe a topic learns whether it exists, or which name an id has.
    private func denial(_ name: String?, _ id: TopicID, _ permissions: Permissions)
        -> Response.DeletableTopicResult?
    {
        let describe = Access(.describe, topic: name ?? "", id: id)
        let isVisible = permissions.allows(describe)
        var error = permissions.denial(of: Access(.delete, topic: name ?? "", id: id))
        if let name {
            if error == nil, !isVisible { error = permissions.denial(of: describe) }
            if error != nil, isVisible, loop.image.topic(named: name) == nil {
                error = .unknownTopicOrPartition
            }
        }
        return error.map {
            Self.result(name ?? (isVisible ? loop.image.topic(id)?.name : nil), id, MetadataError($0))
        }
    }

    private static func topics(in request: Request, version: Int16) -> [(name: String?, id: TopicID)] {
        version >= 6 ? request.topics.map { ($0.name, $0.topicId) } : request.topicNames.map { ($0, .zero) }
    }

    private static func result(_ name: String?, _ id: TopicID, _ error: MetadataError?)
        -> Response.DeletableTopicResult
    {
        .init(name: name, topicId: id, errorCode: error?.code.rawValue ?? 0, errorMessage: error?.message)
    }
}

extension DeleteTopicsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        response.responses.map { result in
            let resource: Access.Resource = result.name.map { .topic($0.exact) } ?? .topicID(result.topicId)
            return AdminChange(Access(.delete, resource), "delete topic", error: result.errorCode)
        }
    }
}
