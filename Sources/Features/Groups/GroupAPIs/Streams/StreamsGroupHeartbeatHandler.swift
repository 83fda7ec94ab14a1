import BrokerRuntime
import CoordinatorRuntime
import Coordinators
import Groups
import Messages
import Requests
import Vocabulary

/// StreamsGroupHeartbeat (88): joins, keeps and leaves a streams group, and creates its internal topics (KIP-1071).
final class StreamsGroupHeartbeatHandler: APIHandler {
    typealias Request = StreamsGroupHeartbeatRequest

    private let groups: GroupCoordinator
    private unowned let dispatcher: RequestDispatcher

    init(groups: GroupCoordinator, dispatcher: RequestDispatcher) {
        self.groups = groups
        self.dispatcher = dispatcher
    }

    static func accesses(of request: Request, version: Int16) -> [Access] {
        let topics = (request.topology?.subtopologies ?? []).flatMap { part -> [String] in
            part.sourceTopics + part.repartitionSinkTopics
                + (part.repartitionSourceTopics + part.stateChangelogTopics).map(\.name)
        }
        return [Access(.read, group: request.groupId)] + topics.map { Access(.describe, topic: $0) }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = Response(errorCode: error.rawValue)
        if error == .invalidGroupId {
            response.errorCode = ErrorCode.invalidRequest.rawValue
            response.errorMessage =
                request.groupId.isEmpty ? "GroupId can't be empty." : "GroupId is too long."
        }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard groups.supportsStreamsProtocol else { return reply.fail(.unsupportedVersion) }
        let (group, context) = (request.groupId, reply.context)
        if group.isEmpty { return reply.fail(.invalidGroupId) }
        groups.runtime.withShard(for: group, writes: true, request, reply) { [unowned self] shard in
            let (response, creation) = shard.machine.streams.heartbeat(request, Caller(id: 0, context)) {
                groups.permissions(for: context).denial(of: Access(.create, topic: $0)) == nil
            }
            groups.runtime.flush(shard)
            groups.runtime.respond(reply, response, after: [shard.state(of: group)])
            guard let creation else { return }
            dispatcher.call(creation, for: context) { [unowned self] result in
                guard let result, groups.runtime.isCurrent(shard) else { return }
                groups.runtime.prepare(shard).machine.streams.topicCreationEnded(for: group, with: result)
            }
        }
    }
}
