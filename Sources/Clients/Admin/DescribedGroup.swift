package import Messages
package import Vocabulary
import Wire

/// A group of any type, as its coordinator describes it.
package struct DescribedGroup {
    package struct Member {
        package let id: String
        package let instance: String?
        package let client: String
        package let host: String
        package fileprivate(set) var partitions: [TopicPartition]
        /// Nil unless it is a thread of a Streams application.
        package fileprivate(set) var streams: StreamsThread?
    }

    package struct StreamsThread {
        package let process: String
        package let endpoint: String?
        /// Named as Kafka Streams logs them: SUBTOPOLOGY_PARTITION.
        package let active: [String]
        package let standby: [String]
    }

    package let name: String
    package let type: String
    package let state: String
    package let assignor: String
    package let epoch: Int32?
    package private(set) var members: [Member]
    package let rebalances: [(epoch: Int32, time: Int64, cause: String)]
    /// Why a streams group cannot run.
    package private(set) var problem: String?
    /// The inputs of a streams group that has members, assigned or not.
    private var inputs: [ExactText] = []

    package var topicsRead: Set<ExactText> {
        Set(members.flatMap { $0.partitions.map(\.topic.exact) } + inputs)
    }

    /// A task stands for one partition of each of its inputs, but some inputs may have fewer partitions.
    package mutating func removeMissingPartitions(exists: (TopicPartition) -> Bool) {
        for index in members.indices where members[index].streams != nil {
            members[index].partitions.removeAll { !exists($0) }
        }
    }

    package init(_ group: StreamsGroupDescribeResponse.DescribedGroup, withHistory: Bool) {
        (name, type, state) = (group.groupId, "streams", group.groupState)
        (assignor, epoch) = ("sticky", group.groupEpoch)
        problem = group.problem.isEmpty ? nil : group.problem
        rebalances = withHistory ? group.rebalances.map { ($0.epoch, $0.time, $0.cause) } : []
        var topics: [ExactText: [String]] = [:]
        for part in group.topology?.subtopologies ?? [] {
            topics[part.subtopologyId] = part.sourceTopics + part.repartitionSourceTopics.map(\.name)
        }
        if !group.members.isEmpty { inputs = topics.values.joined().map(\.exact) }
        func names(_ lists: [StreamsGroupDescribeResponse.TaskIds]) -> [String] {
            lists.flatMap { list in list.partitions.map { "\(list.subtopologyId)_\($0)" } }
        }
        members = group.members.map { member in
            let partitions = member.assignment.activeTasks.flatMap { list -> [TopicPartition] in
                (topics[list.subtopologyId] ?? []).flatMap { topic in
                    list.partitions.map { TopicPartition(topic: topic, partition: $0) }
                }
            }
            return Member(
                id: member.memberId, instance: member.instanceId, client: member.clientId,
                host: member.clientHost, partitions: partitions,
                streams: StreamsThread(
                    process: member.processId, endpoint: member.userEndpoint.map { "\($0.host):\($0.port)" },
                    active: names(member.assignment.activeTasks),
                    standby: names(member.assignment.standbyTasks)))
        }
    }

    package init(_ group: ConsumerGroupDescribeResponse.DescribedGroup) {
        (name, type, state) = (group.groupId, "consumer", group.groupState)
        (assignor, epoch) = (group.assignorName, group.groupEpoch)
        rebalances = group.rebalances.map { ($0.epoch, $0.time, $0.cause) }
        members = group.members.map { member in
            Member(
                id: member.memberId, instance: member.instanceId, client: member.clientId,
                host: member.clientHost,
                partitions: member.assignment.topicPartitions.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                })
        }
    }

    package init(_ group: ShareGroupDescribeResponse.DescribedGroup) {
        (name, type, state) = (group.groupId, "share", group.groupState)
        (assignor, epoch, rebalances) = (group.assignorName, group.groupEpoch, [])
        members = group.members.map { member in
            Member(
                id: member.memberId, instance: nil, client: member.clientId, host: member.clientHost,
                partitions: member.assignment.topicPartitions.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                })
        }
    }

    package init(_ group: DescribeGroupsResponse.DescribedGroup) {
        (name, type, state) = (group.groupId, "classic", group.groupState)
        (assignor, epoch) = (group.protocolData, nil)
        rebalances = group.rebalances.map { ($0.epoch, $0.time, $0.cause) }
        members = group.members.map { member in
            Member(
                id: member.memberId, instance: member.groupInstanceId, client: member.clientId,
                host: member.clientHost,
                partitions: group.protocolType == "consumer"
                    ? Self.partitions(in: member.memberAssignment) : [])
        }
    }

    /// The group's leader wrote these bytes, so they may hold anything.
    package static func partitions(in assignment: [UInt8]) -> [TopicPartition] {
        var at = 0
        guard let version = try? readInt16(assignment.span.bytes, &at, "version"), version >= 0,
            let parsed = try? ConsumerProtocolAssignment(
                assignment.span.bytes, &at,
                version: min(version, ConsumerProtocolAssignment.validVersions.upperBound))
        else { return [] }
        return parsed.assignedPartitions.flatMap { topic in
            topic.partitions.filter { $0 >= 0 }.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
    }
}
