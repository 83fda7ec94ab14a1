import BrokerRuntime
import CoordinatorRuntime
import Messages
import Metadata
import Requests
import Shares
import Vocabulary

// The share coordinator's APIs, which only brokers call. They replace Kafka's APIs 83 to 87, whose state model
// cannot hold locks and delivery times.

/// ReadShareState (9000): a partition leader takes over queues and loads them.
struct ReadShareStateHandler: APIHandler {
    typealias Request = ReadShareStateRequest

    private static let responseBytesMax: Int = 1 << 20

    let coordinator: ShareCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] { [.clusterAction] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.queues, results: \.results, .toCoordinator) {
            router.coordinator(.share, of: $0.groupId)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(results: request.queues.map { _ in failure(error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var bytesLeft = Self.responseBytesMax
        coordinator.apply(
            request.queues, group: \.groupId, reply, failure: Self.failure,
            change: { $1.read($0, bytesLeft: &bytesLeft) }, response: Response.init(results:))
    }

    private static func failure(_ error: ErrorCode) -> Response.QueueResult {
        .init(errorCode: error.rawValue)
    }
}

/// WriteShareState (9001): a partition leader stores the changes of its queues.
struct WriteShareStateHandler: APIHandler {
    typealias Request = WriteShareStateRequest

    let coordinator: ShareCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] { [.clusterAction] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        if request.queues.count == 1 {
            return Route(to: router.coordinator(.share, of: request.queues[0].groupId), .toCoordinator)
        }
        return Route(request, items: \.queues, results: \.results, .toCoordinator) {
            router.coordinator(.share, of: $0.groupId)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        Response(results: request.queues.map { _ in result(error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        coordinator.apply(
            request.queues, group: { $0.groupId }, reply, failure: { Self.result($0) },
            change: { Self.result($1.write($0), isMemoryFull: $1.isMemoryFull) },
            response: Response.init(results:))
    }

    private static func result(_ error: ErrorCode, isMemoryFull: Bool = false) -> Response.QueueResult {
        .init(errorCode: error.rawValue, isMemoryFull: isMemoryFull)
    }
}

/// AlterShareState (9002): the group coordinator creates, resets and deletes a group's queues.
struct AlterShareStateHandler: APIHandler {
    typealias Request = AlterShareStateRequest

    let coordinator: ShareCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] { [.clusterAction] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(to: router.coordinator(.share, of: request.groupId), .toCoordinator)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let runtime = coordinator.runtime
        runtime.withShard(for: request.groupId, writes: true, request, reply) { shard in
            let response = shard.machine.alter(request)
            runtime.flush(shard)
            runtime.respond(reply, response, after: [shard.state(of: request.groupId)])
        }
    }
}

/// DescribeShareState (9003): counts a group's tasks.
struct DescribeShareStateHandler: APIHandler {
    typealias Request = DescribeShareStateRequest

    let coordinator: ShareCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] { [.clusterAction] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(to: router.coordinator(.share, of: request.groupId), .toCoordinator)
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        coordinator.runtime.withShard(for: request.groupId, writes: false, request, reply) {
            [coordinator] shard in
            coordinator.inspector.count(shard.machine.snapshots(of: request.groupId)) { counts in
                let response = Response(queues: counts)
                coordinator.runtime.respond(reply, response, after: [shard.state(of: request.groupId)])
            }
        }
    }
}

/// ListShareStartOffsets (9004): before retention deletes records, their leader looks for unfinished tasks.
struct ListShareStartOffsetsHandler: APIHandler {
    typealias Request = ListShareStartOffsetsRequest

    let coordinator: ShareCoordinator

    static func accesses(of request: Request, version: Int16) -> [Access] { [.clusterAction] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.statePartitions, results: \.results, .toCoordinator) {
            router.coordinator(.share, partition: $0)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        let result = Response.StateResult(errorCode: error.rawValue)
        return Response(results: request.statePartitions.map { _ in result })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let wanted = Set(
            request.partitions.map { TopicIDPartition(topic: $0.topicId, partition: $0.partition) })
        var response = Self.errorResponse(to: request, .notCoordinator, version: 0)
        var (states, seen): ([ShardState], Set<Int32>) = ([], [])
        for (position, index) in request.statePartitions.enumerated() where seen.insert(index).inserted {
            guard let shard = coordinator.shard(at: index) else { continue }
            response.results[position].errorCode = 0
            response.results[position].queues = shard.machine.startOffsets(in: wanted)
            states.append(shard.wholeState)
        }
        coordinator.runtime.respond(reply, response, after: states)
    }
}

extension AlterShareStateResponse: ErrorCodeResponse {}
extension DescribeShareStateResponse: ErrorCodeResponse {}
