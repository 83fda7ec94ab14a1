import Messages
import Vocabulary
import Wire

/// One reset or deletion of a share group whose members have stopped. It tells the checkers of each request's outcome.
final class OffsetChange {
    private struct Move {
        let queue: QueueChecker
        let offset: Int64
        let reportedStart: Int64
    }

    let operation: ShareOptions.Operation
    let group: String
    private(set) var isFinished = false
    private(set) var coverage = QueueChangeCoverage()
    private let world: World
    private let queues: [QueueChecker]
    private let coordinator: CoordinatorConnection
    /// Nil until the group's offsets are known. All are in one topic, unless the group is deleted.
    private var moves: [Move]?
    /// Of the request that has no response yet.
    private var sentAt: Instant?
    private var retryAt = Instant(nanoseconds: 0)
    /// The client closes its connections right after the next request.
    private var isInterrupted: Bool

    /// - Parameter queues: all those of one group.
    init(_ operation: ShareOptions.Operation, queues: [QueueChecker], world: World) {
        (self.operation, self.queues, self.world) = (operation, queues, world)
        group = queues[0].group
        isInterrupted = world.workload.once(in: 6)
        coordinator = CoordinatorConnection(.group, key: group)
    }

    /// Call this when no request is in flight.
    func advance(_ client: KafkaClient) {
        guard let moves else { return describe(client) }
        if sentAt.take() != nil { return handleUnknown(.unanswered) }
        guard world.now >= retryAt, send(moves, client) else { return }
        (sentAt, retryAt) = (world.now, world.now.adding(milliseconds: 200))
        let targets = moves.map { "\($0.queue.log.id) from \($0.reportedStart) to \($0.offset)" }
        world.note(client.place, "changing offsets", text: "\(operation) of \(group): \(targets)")
        if isInterrupted {
            isInterrupted = false
            for server in client.servers { client.drop(server, "the operator is interrupted") }
        }
    }

    // MARK: - Choosing offsets

    private func describe(_ client: KafkaClient) {
        coordinator.ask(DescribeShareGroupOffsetsRequest(allOf: group), version: 1, client) {
            [self] response in
            guard let result = response.groups.first, result.errorCode == 0 else {
                return coordinator.forget()
            }
            moves = chooseQueues().map { queue in
                let topic = result.topics.first { $0.topicName == queue.log.topicName }
                let start = max(
                    0, topic?.partitions.first { $0.partitionIndex == queue.log.partition }?.startOffset ?? 0)
                let offset = operation == .reset ? chooseOffset(in: queue.log, near: start) : 0
                return Move(queue: queue, offset: offset, reportedStart: start)
            }
        }
    }

    private func chooseQueues() -> [QueueChecker] {
        if operation == .deleteGroup { return queues }
        let chosen = queues.filter(\.log.exists).randomElement(using: &world.workload)!
        let ofTopic = queues.filter { $0.log.topicName == chosen.log.topicName }
        if operation == .deleteOffsets { return ofTopic }
        return ofTopic.filter { $0 === chosen || $0.log.exists && world.workload.once(in: 2) }
    }

    /// Never after the log's end, where the result would depend on when a leader loads the queue.
    private func chooseOffset(in log: RecordLedger, near start: Int64) -> Int64 {
        let offset: Int64 =
            switch world.random(0...5) {
            case 0: 0
            case 1: log.end
            default: start + Int64(world.random(-15...15))
            }
        return min(max(0, offset), log.end)
    }

    // MARK: - Requests

    private func send(_ moves: [Move], _ client: KafkaClient) -> Bool {
        let isForwarded = client.options.isBalanced
        if operation == .deleteGroup {
            let request = DeleteGroupsRequest(groupsNames: [group])
            return coordinator.ask(request, version: 2, client) { [self] in
                handle($0.results.map(\.errorCode), isForwarded: isForwarded)
            }
        }
        if operation == .deleteOffsets {
            let topic = DeleteShareGroupOffsetsRequest.DeleteShareGroupOffsetsRequestTopic(
                topicName: moves[0].queue.log.topicName)
            let request = DeleteShareGroupOffsetsRequest(groupId: group, topics: [topic])
            return coordinator.ask(request, version: 0, client) { [self] in
                handle([$0.errorCode] + $0.responses.map(\.errorCode), isForwarded: isForwarded)
            }
        }
        let topic = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic(
            topicName: moves[0].queue.log.topicName,
            partitions: moves.map { .init(partitionIndex: $0.queue.log.partition, startOffset: $0.offset) })
        let request = AlterShareGroupOffsetsRequest(groupId: group, topics: [topic])
        return coordinator.ask(request, version: 0, client) { [self] in
            handle(
                [$0.errorCode] + $0.responses.flatMap(\.partitions).map(\.errorCode), isForwarded: isForwarded
            )
        }
    }

    // MARK: - Outcomes

    private func handle(_ codes: [Int16], isForwarded: Bool) {
        let sentAt = self.sentAt.take()!
        let error = ErrorCode(rawValue: codes.first { $0 != 0 } ?? 0) ?? .unknownServerError
        world.note(.world, "changed offsets", text: "\(operation) of \(group): \(error)")
        switch error {
        case .none:
            report(.confirmed(sentAt: sentAt))
            coverage.count(
                operation == .reset ? .reset : operation == .deleteGroup ? .groupDeleted : .offsetsDeleted)
            isFinished = true
        // A member that has crashed stays until its session times out.
        case .nonEmptyGroup: coverage.count(.refusedWithMembers)
        // There is nothing to delete, or the coordinator does not know an added partition yet. An earlier attempt, or
        // the rest of this one, may have applied.
        case .groupIdNotFound, .unknownTopicOrPartition:
            report(.failed)
            isFinished = true
        case .invalidRequest: world.fail("valid share requests are accepted", "\(operation) of \(group)")
        default:
            coordinator.forget()
            // A forwarding broker may have given up on a request that is still on its way.
            handleUnknown(isForwarded ? .unanswered : .failed)
        }
    }

    private func handleUnknown(_ outcome: QueueGeneration.Outcome) {
        report(outcome)
        coverage.count(.unknownOutcome)
        isFinished = world.workload.once(in: 3)
        if isFinished { coverage.count(.notRetried) }
    }

    private func report(_ outcome: QueueGeneration.Outcome) {
        for move in moves ?? [] {
            move.queue.didRequestMove(to: move.offset, reportedStart: move.reportedStart, outcome: outcome)
        }
    }
}
