import Admin
import Client
import Messages
import Vocabulary
import Wire

/// Writes a share group's stored queues to its coordinator: the positions, and the unfinished tasks before them with
/// their delivery counts and times. A start offset alone would repeat every task after the oldest unfinished one.
struct QueueRestore {
    private static let pagesPerRequest: Int = 256

    private let connection: any MetadataConnection
    private let group: String
    private let topic: String

    init(of group: String, in topic: String, _ connection: any MetadataConnection) {
        (self.group, self.topic, self.connection) = (group, topic, connection)
    }

    /// - Parameter isExclusive: partition leaders load no queue of the topic, so the group may have members.
    /// - Returns: the coordinator's refusal.
    func run(_ queues: [Int32: StoredPositions.Queue], isExclusive: Bool) throws -> ErrorCode? {
        let sorted = queues.sorted { $0.key < $1.key }
        // This creates a missing group. Until its tasks are written, a queue skips none of them.
        let starts: [(TopicPartition, Int64)] = sorted.map { index, queue in
            (
                TopicPartition(topic: topic, partition: index),
                queue.pages.isEmpty ? queue.header.nextOffset : 0
            )
        }
        let refusal = try GroupOperations(connection).setOffsets(ofShareGroup: group, to: starts)?.code
        if let refusal, refusal != .nonEmptyGroup || !isExclusive { return refusal }
        guard let described = try connection.refresh(topics: [topic]).topics[topic], described.id != .zero
        else { throw ClientError.broker(.unknownTopicOrPartition, topic) }
        if refusal != nil {
            var change = AlterShareStateRequest.Topic(
                topicId: described.id, partitionCount: Int32(described.partitions.count))
            change.resets = starts.map { .init(partition: $0.partition, startOffset: $1) }
            _ = try call(AlterShareStateRequest(groupId: group, topics: [change]), error: \.errorCode)
        }
        for (index, queue) in sorted
        where !queue.pages.isEmpty || queue.header.deadCount > 0 || queue.header.expiredCount > 0 {
            try write(queue, to: index, of: described.id)
        }
        return nil
    }

    /// Takes the queue over, as a partition leader does. The position comes with the last pages.
    private func write(_ queue: StoredPositions.Queue, to partition: Int32, of topicID: TopicID) throws {
        let takeover = ReadShareStateRequest.Queue(
            groupId: group, topicId: topicID, partition: partition, leaderEpoch: .max)
        let current = try call(ReadShareStateRequest(queues: [takeover])) {
            $0.results.first?.errorCode ?? -1
        }.results[0]
        let batches: [[SharePageValue]] = queue.pages.chunks(of: Self.pagesPerRequest) + [[]]
        for (index, pages) in batches.enumerated() {
            var item = WriteShareStateRequest.Queue(
                groupId: group, topicId: topicID, partition: partition, stateEpoch: current.stateEpoch,
                sequence: Int64(index + 1),
                nextOffset: pages.isEmpty ? queue.header.nextOffset : current.nextOffset,
                lastLeaderEpoch: current.lastLeaderEpoch, deadCount: queue.header.deadCount,
                expiredCount: queue.header.expiredCount)
            item.pages = pages.map { .init(number: $0.number, entries: $0.entries) }
            _ = try call(WriteShareStateRequest(queues: [item])) { $0.results.first?.errorCode ?? -1 }
        }
    }

    /// FindCoordinator does not locate share coordinators, so this tries each broker.
    private func call<Request: RequestMessage>(_ request: Request, error: (Request.Response) -> Int16) throws
        -> Request.Response
    {
        for broker in connection.runningBrokers {
            let results = try connection.exchange([(MessageCall(request), .broker(broker))], withinMs: nil)
            guard case .success(let response) = results[0], case let code = ErrorCode.of(error(response)),
                code != .notCoordinator
            else { continue }
            // A request whose response was lost has fenced this one. The caller starts again.
            if code == .fencedStateEpoch { break }
            try ClientError.check(code.rawValue, "queue \(group)")
            return response
        }
        throw ClientError.broker(.coordinatorNotAvailable, "queue \(group)")
    }
}
