import Messages
import Vocabulary

/// A process's `application.server`, where it serves interactive queries.
struct QueryEndpoint: Hashable {
    typealias Response = StreamsGroupHeartbeatResponse

    private let host: ExactText
    private let port: UInt16

    init?(of member: StreamsMember) {
        guard let endpoint = member.metadata.userEndpoint else { return nil }
        (host, port) = (endpoint.host.exact, endpoint.port)
    }

    /// The input partitions behind each endpoint. The threads of a process are merged, because the Java client keeps
    /// only the last entry for an endpoint.
    static func directory(of members: [StreamsMember], _ topology: StreamsTopology, _ layout: TaskLayout)
        -> [Response.EndpointToPartitions]
    {
        var tasks: [QueryEndpoint: TaskSet] = [:]
        for member in members {
            guard let endpoint = QueryEndpoint(of: member) else { continue }
            tasks[endpoint, default: TaskSet()].active.formUnion(member.current.assigned.active)
            tasks[endpoint, default: TaskSet()].standby.formUnion(member.current.assigned.standby)
        }
        let inputs = Dictionary(topology.subtopologies.map { ($0.id, $0.inputs) }) { $1 }
        func partitions(of tasks: [Response.TaskIds]) -> [Response.TopicPartition] {
            tasks.flatMap { list in
                (inputs[list.subtopologyId] ?? []).map { name -> Response.TopicPartition in
                    let count = layout.partitionCounts[name] ?? 0
                    return Response.TopicPartition(
                        topic: name, partitions: Array(list.partitions.prefix { $0 < count }))
                }.filter { !$0.partitions.isEmpty }
            }
        }
        return tasks.sorted { ($0.key.host, $0.key.port) < ($1.key.host, $1.key.port) }.map {
            endpoint, tasks in
            var entry = Response.EndpointToPartitions()
            (entry.userEndpoint.host, entry.userEndpoint.port) = (endpoint.host.text, endpoint.port)
            entry.activePartitions = partitions(of: tasks.active.lists())
            entry.standbyPartitions = partitions(of: tasks.standby.lists())
            return entry
        }
    }
}
