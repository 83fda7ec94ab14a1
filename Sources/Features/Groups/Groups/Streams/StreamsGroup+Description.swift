import Messages
import Vocabulary

extension StreamsGroup {
    private typealias Response = StreamsGroupDescribeResponse

    /// - Parameter history: nil leaves out the fields that only Needletail has.
    @_optimize(none)
    func described(history: [Rebalance]?) -> StreamsGroupDescribeResponse.DescribedGroup {
        var group = Response.DescribedGroup(
            groupId: id, groupState: stateName, groupEpoch: epoch, assignmentEpoch: targetEpoch,
            members: members.sorted.map(Self.described))
        var shown = Response.Topology(epoch: topology.epoch)
        shown.subtopologies = topology.subtopologies.map {
            .init(
                subtopologyId: $0.id.text, sourceTopics: $0.sources,
                repartitionSinkTopics: $0.repartitionSinks, stateChangelogTopics: $0.changelogs.map(info),
                repartitionSourceTopics: $0.repartitionSources.map(info))
        }
        group.topology = shown
        guard let history else { return group }
        group.problem = (problems.map(\.detail) + [layout.warning].compactMap { $0 }).joined(separator: " ")
        group.rebalances = history.map { .init(epoch: $0.epoch, time: $0.at.milliseconds, cause: $0.cause) }
        return group
    }

    @_optimize(none)
    private func info(_ topic: StreamsTopology.InternalTopic) -> Response.TopicInfo {
        .init(
            name: topic.name, partitions: layout.partitionCounts[topic.name] ?? topic.partitions,
            replicationFactor: topic.replicationFactor,
            topicConfigs: topic.configs.sorted { $0.key < $1.key }.map {
                Self.pair($0.key.text, $0.value.text)
            })
    }

    @_optimize(none)
    private static func described(_ member: StreamsMember) -> Response.Member {
        let (metadata, held) = (member.metadata, member.current.held)
        var entry = Response.Member()
        (entry.memberId, entry.memberEpoch, entry.rackId) = (member.id, member.current.epoch, metadata.rackId)
        (entry.clientId, entry.clientHost) = (metadata.clientId, metadata.clientHost)
        (entry.topologyEpoch, entry.processId) = (metadata.topologyEpoch, metadata.processId)
        entry.clientTags = metadata.clientTags.map { pair($0.key, $0.value) }
        entry.userEndpoint = metadata.userEndpoint.map { .init(host: $0.host, port: $0.port) }
        (entry.assignment.activeTasks, entry.assignment.standbyTasks) = (
            held.active.lists(), held.standby.lists()
        )
        entry.targetAssignment.activeTasks = member.target.active.lists()
        entry.targetAssignment.standbyTasks = member.target.standby.lists()
        return entry
    }

    private static func pair(_ key: String, _ value: String) -> Response.KeyValue {
        .init(key: key, value: value)
    }
}
