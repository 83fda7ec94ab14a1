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
        package let partitions: [TopicPartition]
    }

    package let name: String
    package let type: String
    package let state: String
    package let assignor: String
    package let epoch: Int32?
    package let members: [Member]
    package let rebalances: [(epoch: Int32, time: Int64, cause: String)]

    package var topicsRead: Set<ExactText> { Set(members.flatMap { $0.partitions.map(\.topic.exact) }) }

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
    static func partitions(in assignment: [UInt8]) -> [TopicPartition] {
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
