import Messages

/// Lets a worker speak the streams protocol. Its topology has one stateful subtopology, so a task is a partition.
struct StreamsThread {
    private var standby: [Int32] = []

    func request(for heartbeat: ConsumerGroupHeartbeatRequest, active: [Int32], process: Int, replicas: Int)
        -> StreamsGroupHeartbeatRequest
    {
        func lists(_ partitions: [Int32]) -> [StreamsGroupHeartbeatRequest.TaskIds] {
            var list = StreamsGroupHeartbeatRequest.TaskIds()
            (list.subtopologyId, list.partitions) = ("0", partitions)
            return partitions.isEmpty || heartbeat.memberEpoch == 0 ? [] : [list]
        }
        var request = StreamsGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = (
            heartbeat.groupId, heartbeat.memberId, heartbeat.memberEpoch
        )
        if heartbeat.topicPartitions != nil {
            (request.activeTasks, request.standbyTasks, request.warmupTasks) = (
                lists(active), lists(standby), []
            )
        }
        guard heartbeat.memberEpoch == 0 else { return request }
        var changelog = StreamsGroupHeartbeatRequest.TopicInfo()
        (changelog.name, changelog.replicationFactor) = ("work-changelog", Int16(replicas))
        var subtopology = StreamsGroupHeartbeatRequest.Subtopology()
        subtopology.subtopologyId = "0"
        (subtopology.sourceTopics, subtopology.stateChangelogTopics) = ([KafkaClient.work], [changelog])
        var topology = StreamsGroupHeartbeatRequest.Topology()
        topology.subtopologies = [subtopology]
        (request.topology, request.processId) = (topology, "process-\(process)")
        request.rebalanceTimeoutMs = heartbeat.rebalanceTimeoutMs
        return request
    }

    /// Takes the standby tasks, and returns the active ones as partitions.
    mutating func receive(_ response: StreamsGroupHeartbeatResponse) -> ConsumerGroupHeartbeatResponse {
        var result = ConsumerGroupHeartbeatResponse()
        (result.errorCode, result.memberEpoch) = (response.errorCode, response.memberEpoch)
        guard let active = response.activeTasks else { return result }
        standby = (response.standbyTasks ?? []).flatMap(\.partitions)
        var topic = ConsumerGroupHeartbeatResponse.TopicPartitions()
        topic.partitions = active.flatMap(\.partitions)
        var assignment = ConsumerGroupHeartbeatResponse.Assignment()
        assignment.topicPartitions = [topic]
        result.assignment = assignment
        return result
    }
}
