import Client
import Messages
import Metadata
import Vocabulary
import Wire

/// Describes groups of both protocols in one form.
struct GroupQueries {
    struct Member {
        let id: String
        let instanceID: String?
        let clientID: String
        let host: String
        let partitions: [TopicPartition]
    }

    struct Group {
        let id: String
        let type: String
        let state: String
        let assignor: String
        let epoch: Int32?
        let members: [Member]
        let rebalances: [(epoch: Int32, time: Int64, cause: String)]
    }

    let call: APICall

    /// The one that the request names.
    var id: String { call.text("id") ?? call.text("group") ?? "" }

    func group(withHistory: Bool = false) throws -> Group {
        guard let result = try describe([id], withHistory: withHistory)[id.exact] else {
            throw APIError(.groupIdNotFound, about: "group \(id)")
        }
        return try result.get()
    }

    func describe(_ ids: [String], withHistory: Bool = false) throws -> [ExactText: Result<Group, APIError>] {
        if ids.isEmpty { return [:] }
        var (found, newer, classic) = (
            [ExactText: Result<Group, APIError>](), ConsumerGroupDescribeRequest(), DescribeGroupsRequest()
        )
        (classic.groups, classic.includeRebalances, newer.includeRebalances) = (ids, withHistory, withHistory)
        for group in try call.kafka.callWithRetries(classic).groups {
            let error =
                group.errorCode == 0 && group.groupState == "Dead"
                ? .groupIdNotFound : ErrorCode.of(group.errorCode)
            if error == .groupIdNotFound { newer.groupIds.append(group.groupId) }
            found[group.groupId.exact] =
                error == .none
                ? .success(Self.group(group)) : .failure(APIError(error, about: "group \(group.groupId)"))
        }
        for group in newer.groupIds.isEmpty ? [] : try call.kafka.callWithRetries(newer).groups {
            found[group.groupId.exact] =
                group.errorCode == 0
                ? .success(Self.group(group))
                : .failure(APIError(.of(group.errorCode), about: "group \(group.groupId)"))
        }
        return found
    }

    func committedOffsets(of ids: [String]) throws -> [ExactText: Result<[TopicPartition: Int64], APIError>] {
        if ids.isEmpty { return [:] }
        var request = OffsetFetchRequest()
        request.groups = ids.map { id in
            var group = OffsetFetchRequest.OffsetFetchRequestGroup()
            (group.groupId, group.topics) = (id, nil)
            return group
        }
        return try call.kafka.callWithRetries(request).groups.reduce(into: [:]) { found, group in
            var offsets: [TopicPartition: Int64] = [:]
            for topic in group.topics {
                for partition in topic.partitions where partition.committedOffset >= 0 {
                    offsets[TopicPartition(topic: topic.name, partition: partition.partitionIndex)] =
                        partition.committedOffset
                }
            }
            found[group.groupId.exact] =
                group.errorCode == 0
                ? .success(offsets)
                : .failure(APIError(.of(group.errorCode), about: "group \(group.groupId)"))
        }
    }

    /// Creates the topic of the offsets if no group has existed yet, as any client does.
    func findCoordinator() throws {
        var request = FindCoordinatorRequest()
        request.coordinatorKeys = [id]
        for result in try call.kafka.callWithRetries(request).coordinators {
            try APIError.check(result.errorCode, about: "group \(id)")
        }
    }

    var hasCoordinators: Bool { call.image.topic(named: TopicName.consumerOffsets) != nil }

    private static func group(_ group: ConsumerGroupDescribeResponse.DescribedGroup) -> Group {
        let members = group.members.map { member in
            Member(
                id: member.memberId, instanceID: member.instanceId, clientID: member.clientId,
                host: member.clientHost,
                partitions: member.assignment.topicPartitions.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                })
        }
        return Group(
            id: group.groupId, type: "consumer", state: group.groupState, assignor: group.assignorName,
            epoch: group.groupEpoch, members: members,
            rebalances: group.rebalances.map { ($0.epoch, $0.time, $0.cause) })
    }

    private static func group(_ group: DescribeGroupsResponse.DescribedGroup) -> Group {
        let members = group.members.map { member in
            Member(
                id: member.memberId, instanceID: member.groupInstanceId, clientID: member.clientId,
                host: member.clientHost,
                partitions: group.protocolType == "consumer" ? partitions(in: member.memberAssignment) : [])
        }
        return Group(
            id: group.groupId, type: "classic", state: group.groupState, assignor: group.protocolData,
            epoch: nil, members: members,
            rebalances: group.rebalances.map { ($0.epoch, $0.time, $0.cause) })
    }

    /// The group's leader wrote these bytes, so they may hold anything.
    private static func partitions(in assignment: [UInt8]) -> [TopicPartition] {
        var at = 0
        guard let version = try? readInt16(assignment.span.bytes, &at, "version"), version >= 0,
            let parsed = try? ConsumerProtocolAssignment(
                assignment.span.bytes, &at,
                version: min(version, ConsumerProtocolAssignment.validVersions.upperBound))
        else { return [] }
        return parsed.assignedPartitions.filter { TopicName.problem($0.topic) == nil }.flatMap { topic in
            topic.partitions.filter { $0 >= 0 }.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
    }
}
