import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// ListPartitionReassignments (46). Source: KIP-455.
struct ListPartitionReassignmentsHandler: AnyBrokerHandler {
    let loop: ControlEnvironment

    static func accesses(of request: ListPartitionReassignmentsRequest, version: Int16) -> [Access] {
        [Access(.describe, .cluster)]
    }

    func handle(
        _ request: ListPartitionReassignmentsRequest, _ reply: Reply<ListPartitionReassignmentsResponse>
    ) {
        let image = loop.image
        let wanted = request.topics.map {
            Dictionary($0.map { ($0.name.exact, Set($0.partitionIndexes)) }) { $0.union($1) }
        }
        var response = ListPartitionReassignmentsResponse()
        for state in wanted?.keys.sorted().compactMap({ image.topic(named: $0.text) }) ?? image.topicsByName {
            var topic = ListPartitionReassignmentsResponse.OngoingTopicReassignment()
            topic.name = state.name
            for (index, partition) in image.partitions(of: state).enumerated() where partition.isMoving {
                guard wanted?[state.name.exact]?.contains(Int32(index)) ?? true else { continue }
                var result = ListPartitionReassignmentsResponse.OngoingPartitionReassignment()
                (result.partitionIndex, result.replicas) = (Int32(index), partition.replicas.map(\.value))
                (result.addingReplicas, result.removingReplicas) = (
                    partition.adding.map(\.value), partition.removing.map(\.value)
                )
                topic.partitions.append(result)
            }
            if !topic.partitions.isEmpty { response.topics.append(topic) }
        }
        reply.send(response)
    }
}

extension ListPartitionReassignmentsResponse: ErrorCodeResponse {}
