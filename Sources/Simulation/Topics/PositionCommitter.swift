import Messages

/// Keeps a group's position at the last acknowledged record of one partition.
final class PositionCommitter: ClientDriver {
    static let group: String = "tail"

    let pauseMs: Int = 40
    let log: RecordLedger
    private let coordinator: CoordinatorConnection = CoordinatorConnection(.group, key: group)
    private var commits: [(offset: Int64, confirmedAtMs: Int64)] = [(-1, 0)]

    init(log: RecordLedger) { self.log = log }

    /// Whether the group may have had the position at that time or later. An unconfirmed commit can apply at any time.
    func mayHave(_ offset: Int64, sinceMs time: Int64) -> Bool {
        commits.last { $0.confirmedAtMs < time }?.offset == offset
            || commits.contains { $0.offset == offset && $0.confirmedAtMs >= time }
    }

    /// The group's position in this or another cluster.
    /// - Parameter copy: the name under which the topic was restored.
    func position(in cluster: Cluster, _ client: BlockingClient, of copy: String? = nil) -> Int64 {
        let topic = OffsetFetchRequest.OffsetFetchRequestTopic(
            name: copy ?? log.topicName, partitionIndexes: [log.partition])
        let request = OffsetFetchRequest(groupId: Self.group, topics: [topic])
        var position: Int64 = -1
        cluster.require("a group has a coordinator") {
            guard let response = client.call(request, version: 7), response.errorCode == 0,
                let found = response.topics.first?.partitions.first, found.errorCode == 0
            else { return cluster.standing }
            position = found.committedOffset
            return nil
        }
        return position
    }

    func act(as client: KafkaClient) {
        guard log.exists, log.end != commits.last?.offset else { return }
        let request = OffsetCommitRequest(
            group: Self.group, topic: log.topicName, partition: log.partition, offset: log.end)
        let isSent = coordinator.ask(request, version: 8, client) { [self, world = client.world] response in
            guard response.topics.first?.partitions.first?.errorCode == 0 else { return coordinator.forget() }
            commits[commits.count - 1].confirmedAtMs = world.wallClockMs
        }
        if isSent { commits.append((log.end, .max)) }
    }
}
