import Messages
import Vocabulary

extension StreamsGroup {
    private typealias Response = StreamsGroupDescribeResponse

    /// - Parameter history: nil leaves out the fields that only Needletail has.
    @_optimize(none)
    func described(history: [Rebalance]?) -> StreamsGroupDescribeResponse.DescribedGroup {
        var group = Response.DescribedGroup()
        (group.groupId, group.groupState) = (id, stateName)
        (group.groupEpoch, group.assignmentEpoch) = (epoch, targetEpoch)
        group.members = members.sorted.map(Self.described)
        var shown = Response.Topology()
        shown.epoch = topology.epoch
        shown.subtopologies = topology.subtopologies.map {
            var entry = Response.Subtopology()
            (entry.subtopologyId, entry.sourceTopics, entry.repartitionSinkTopics) = (
                $0.id.text, $0.sources, $0.repartitionSinks
            )
            entry.repartitionSourceTopics = $0.repartitionSources.map(info)
            entry.stateChangelogTopics = $0.changelogs.map(info)
            return entry
        }
        group.topology = shown
        guard let history else { return group }
        group.problem = (problems.map(\.detail) + [layout.warning].compactMap { $0 }).joined(separator: " ")
        group.rebalances = history.map {
            var entry = Response.Rebalance()
            (entry.epoch, entry.time, entry.cause) = ($0.epoch, $0.at.milliseconds, $0.cause)
            return entry
        }
        return group
    }

    @_optimize(none)
    private func info(_ topic: StreamsTopology.InternalTopic) -> Response.TopicInfo {
        var info = Response.TopicInfo()
        (info.name, info.replicationFactor) = (topic.name, topic.replicationFactor)
        info.partitions = layout.partitionCounts[topic.name] ?? topic.partitions
        info.topicConfigs = topic.configs.sorted { $0.key < $1.key }.map {
            Self.pair($0.key.text, $0.value.text)
        }
        return info
    }

    @_optimize(none)
    private static func described(_ member: StreamsMember) -> Response.Member {
        let (metadata, held) = (member.metadata, member.current.held)
        var entry = Response.Member()
        (entry.memberId, entry.memberEpoch, entry.rackId) = (member.id, member.current.epoch, metadata.rackId)
        (entry.clientId, entry.clientHost) = (metadata.clientId, metadata.clientHost)
        (entry.topologyEpoch, entry.processId) = (metadata.topologyEpoch, metadata.processId)
        entry.clientTags = metadata.clientTags.map { pair($0.key, $0.value) }
        entry.userEndpoint = metadata.userEndpoint.map {
            var endpoint = Response.Endpoint()
            (endpoint.host, endpoint.port) = ($0.host, $0.port)
            return endpoint
        }
        (entry.assignment.activeTasks, entry.assignment.standbyTasks) = (
            held.active.lists(), held.standby.lists()
        )
        entry.targetAssignment.activeTasks = member.target.active.lists()
        entry.targetAssignment.standbyTasks = member.target.standby.lists()
        return entry
    }

    private static func pair(_ key: String, _ value: String) -> Response.KeyValue {
        var pair = Response.KeyValue()
        (pair.key, pair.value) = (key, value)
        return pair
    }
}
