import BrokerRuntime
import Groups
import Messages
import Requests
import Vocabulary

/// OffsetDelete (47). Source: KIP-496.
struct OffsetDeleteHandler: APIHandler {
    typealias Request = OffsetDeleteRequest

    let groups: GroupCoordinator

    /// `handle` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [Access(.delete, group: request.groupId)]
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        if request.groupId.isEmpty { return reply.fail(.invalidGroupId) }
        let permissions = groups.permissions(for: reply.context)
        var allowed = request
        var denied: [OffsetDeleteResponse.OffsetDeleteResponseTopic] = []
        allowed.topics = request.topics.filter { asked in
            guard let error = permissions.denial(of: Access(.read, topic: asked.name)) else { return true }
            var topic = OffsetDeleteResponse.OffsetDeleteResponseTopic(name: asked.name)
            topic.partitions = asked.partitions.map { partition in
                .init(partitionIndex: partition.partitionIndex, errorCode: error.rawValue)
            }
            denied.append(topic)
            return false
        }
        groups.update(request.groupId, request, reply) { [allowed, denied] in
            var response = $0.deleteOffsets(allowed)
            if response.errorCode == 0 { response.topics += denied }
            return response
        }
    }
}

extension OffsetDeleteHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        let access = Access(.delete, group: request.groupId)
        guard response.errorCode == 0 else {
            return [AdminChange(access, "delete offsets", error: response.errorCode)]
        }
        return response.topics.flatMap { topic in
            let byError = Dictionary(grouping: topic.partitions, by: \.errorCode)
            return byError.keys.sorted().map { error in
                let partitions = byError[error]!.map(\.partitionIndex)
                return AdminChange(access, "delete offsets of \(topic.name) \(partitions)", error: error)
            }
        }
    }
}

extension OffsetDeleteResponse: ErrorCodeResponse {}
