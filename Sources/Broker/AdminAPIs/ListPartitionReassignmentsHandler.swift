import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// ListPartitionReassignments (46). Source: KIP-455.
struct ListPartitionReassignmentsHandler: AnyBrokerHandler {
    typealias Request = ListPartitionReassignmentsRequest

    let loop: ControlEnvironment

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.describe, .cluster)] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let image = loop.image
        let wanted = request.topics.map {
            Dictionary($0.map { ($0.name.exact, Set($0.partitionIndexes)) }) { $0.union($1) }
        }
        var response = Response()
        for state in wanted?.keys.sorted().compactMap({ image.topic(named: $0.text) }) ?? image.topicsByName {
            var topic = Response.OngoingTopicReassignment(name: state.name)
            for (index, partition) in image.partitions(of: state).enumerated() where partition.isMoving {
                guard wanted?[state.name.exact]?.contains(Int32(index)) ?? true else { continue }
                let result = Response.OngoingPartitionReassignment(
                    partitionIndex: Int32(index), replicas: partition.replicas.map(\.value),
                    addingReplicas: partition.adding.map(\.value),
                    removingReplicas: partition.removing.map(\.value))
                topic.partitions.append(result)
            }
            if !topic.partitions.isEmpty { response.topics.append(topic) }
        }
        reply.send(response)
    }
}

extension ListPartitionReassignmentsResponse: ErrorCodeResponse {}
