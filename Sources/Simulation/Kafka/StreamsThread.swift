import Messages

/// Lets a worker speak the streams protocol. Its topology has one stateful subtopology, so a task is a partition.
struct StreamsThread {
    private var standby: [Int32] = []

    func request(for heartbeat: ConsumerGroupHeartbeatRequest, active: [Int32], process: Int, replicas: Int)
        -> StreamsGroupHeartbeatRequest
    {
        func lists(_ partitions: [Int32]) -> [StreamsGroupHeartbeatRequest.TaskIds] {
            let list = StreamsGroupHeartbeatRequest.TaskIds(subtopologyId: "0", partitions: partitions)
            return partitions.isEmpty || heartbeat.memberEpoch == 0 ? [] : [list]
        }
        var request = StreamsGroupHeartbeatRequest(
            groupId: heartbeat.groupId, memberId: heartbeat.memberId, memberEpoch: heartbeat.memberEpoch)
        if heartbeat.topicPartitions != nil {
            (request.activeTasks, request.standbyTasks, request.warmupTasks) = (
                lists(active), lists(standby), []
            )
        }
        guard heartbeat.memberEpoch == 0 else { return request }
        var changelog = StreamsGroupHeartbeatRequest.TopicInfo()
        (changelog.name, changelog.replicationFactor) = ("work-changelog", Int16(replicas))
        let subtopology = StreamsGroupHeartbeatRequest.Subtopology(
            subtopologyId: "0", sourceTopics: [KafkaClient.work], stateChangelogTopics: [changelog])
        let topology = StreamsGroupHeartbeatRequest.Topology(subtopologies: [subtopology])
        (request.topology, request.processId) = (topology, "process-\(process)")
        request.rebalanceTimeoutMs = heartbeat.rebalanceTimeoutMs
        return request
    }

    /// Takes the standby tasks, and returns the active ones as partitions.
    mutating func receive(_ response: StreamsGroupHeartbeatResponse) -> ConsumerGroupHeartbeatResponse {
        var result = ConsumerGroupHeartbeatResponse(
            errorCode: response.errorCode, memberEpoch: response.memberEpoch)
        guard let active = response.activeTasks else { return result }
        standby = (response.standbyTasks ?? []).flatMap(\.partitions)
        let topic = ConsumerGroupHeartbeatResponse.TopicPartitions(partitions: active.flatMap(\.partitions))
        result.assignment = ConsumerGroupHeartbeatResponse.Assignment(topicPartitions: [topic])
        return result
    }
}
