import BrokerRuntime
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// DescribeTopicPartitions (75): topics in pages, with their eligible leader replicas. Source: KIP-966.
final class DescribeTopicPartitionsHandler: AnyBrokerHandler {
    typealias Request = DescribeTopicPartitionsRequest

    private typealias TopicResult = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponseTopic

    /// Cached, so that a page does not sort all topics.
    private var sortedNames: (topologyVersion: UInt64?, names: [String]) = (nil, [])

    private let loop: LoopEnvironment

    init(loop: LoopEnvironment) { self.loop = loop }

    /// `handle` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        // The response has no top-level error.
        return DescribeTopicPartitionsResponse(topics: request.topics.map { failure(of: $0.name, error) })
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let view = loop.view(for: reply.context)
        var names =
            (request.topics.isEmpty ? allNames : Set(request.topics.map(\.name.exact)).sorted().map(\.text))[
                ...]
        var first: Int32 = 0
        if let cursor = request.cursor {
            if cursor.partitionIndex < 0 { return reply.fail(.invalidRequest) }
            names = names[names.partitionPoint { $0.exact >= cursor.topicName.exact }...]
            if names.first?.exact == cursor.topicName.exact { first = cursor.partitionIndex }
        }
        var response = DescribeTopicPartitionsResponse()
        var budget = max(1, min(Int(request.responsePartitionLimit), view.config.requestPartitionsMax))
        let permissions = loop.permissions(for: reply.context)
        for name in names {
            // The cursor's index applies only to its own topic.
            defer { first = 0 }
            if request.topics.isEmpty {
                guard permissions.allows(Access(.describe, topic: name)) else { continue }
            } else if let error = permissions.denial(of: Access(.describe, topic: name)) {
                response.topics.append(Self.failure(of: name, error))
                continue
            }
            guard let topic = view.image.topic(named: name) else {
                response.topics.append(
                    Self.failure(
                        of: name,
                        TopicName.problem(name) == nil ? .unknownTopicOrPartition : .invalidTopicException))
                continue
            }
            let start = min(first, topic.partitionCount)
            let end = min(topic.partitionCount, start + Int32(clamping: budget))
            if budget > 0 {
                var result = Self.describe(
                    topic, start..<end, in: view, withElections: request.includeElections)
                result.topicAuthorizedOperations = permissions.operations(on: .topic(name.exact))
                response.topics.append(result)
            }
            budget -= Int(end - start)
            if end < topic.partitionCount {
                let next = DescribeTopicPartitionsResponse.Cursor(topicName: name, partitionIndex: end)
                response.nextCursor = next
                break
            }
        }
        reply.send(response)
    }

    private var allNames: [String] {
        if sortedNames.topologyVersion != loop.topology.version {
            sortedNames = (loop.topology.version, loop.topology.image.topicsByName.map(\.name))
        }
        return sortedNames.names
    }

    private static func describe(
        _ state: TopicState, _ indexes: Range<Int32>, in view: ClusterView, withElections: Bool
    ) -> TopicResult {
        var topic = TopicResult(name: state.name, topicId: state.id, isInternal: state.isInternal)
        let partitions: TopicPartitions = view.image.partitions.states(of: state.id)
        let isReported: Bool = view.image.reportsEligibleLeaders
        topic.partitions = indexes.map { index in
            let partition: PartitionState = partitions[Int(index)]
            let (error, leader) = view.leader(of: partition)
            var result = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition(
                errorCode: error.rawValue, partitionIndex: index, leaderId: leader.value,
                leaderEpoch: partition.leaderEpoch.value, replicaNodes: partition.replicas.map(\.value),
                isrNodes: view.isr(of: partition))
            let last: BrokerID = partition.lastKnownLeader
            result.eligibleLeaderReplicas = isReported ? partition.eligibleLeaders.map(\.value) : []
            result.lastKnownElr = isReported && last != .none ? [last.value] : []
            result.offlineReplicas = view.offlineReplicas(of: partition)
            if withElections, let election = ElectionExplanation(partition, in: view.image) {
                result.election = .init(
                    reason: election.reason.text.code, message: election.message,
                    awaitedBrokers: election.awaited.map(\.value))
            }
            return result
        }
        return topic
    }

    private static func failure(of name: String, _ error: ErrorCode) -> TopicResult {
        TopicResult(
            errorCode: error.rawValue, name: name,
            isInternal: error != .topicAuthorizationFailed && TopicName.isInternal(name))
    }
}
