import Admin
import Client
import Messages
import Metadata
import Vocabulary

/// Looks up groups and their offsets for the endpoints.
struct GroupQueries {
    let call: APICall

    /// The one that the request names.
    var id: String { call.text("id") ?? call.text("group") ?? "" }

    func group(withHistory: Bool = false) throws -> DescribedGroup {
        guard let result = try describe([id], withHistory: withHistory)[id.exact] else {
            throw APIError(.groupIdNotFound, about: "group \(id)")
        }
        return try result.get()
    }

    func describe(_ ids: [String], withHistory: Bool = false) throws -> [ExactText: Result<
        DescribedGroup, APIError
    >] {
        if ids.isEmpty { return [:] }
        var (found, newer, classic) = (
            [ExactText: Result<DescribedGroup, APIError>](), ConsumerGroupDescribeRequest(),
            DescribeGroupsRequest()
        )
        (classic.groups, classic.includeRebalances, newer.includeRebalances) = (ids, withHistory, withHistory)
        for group in try call.kafka.callWithRetries(classic).groups {
            let error =
                group.errorCode == 0 && group.groupState == "Dead"
                ? .groupIdNotFound : ErrorCode.of(group.errorCode)
            if error == .groupIdNotFound { newer.groupIds.append(group.groupId) }
            found[group.groupId.exact] =
                error == .none
                ? .success(DescribedGroup(group)) : .failure(APIError(error, about: "group \(group.groupId)"))
        }
        for group in newer.groupIds.isEmpty ? [] : try call.kafka.callWithRetries(newer).groups {
            found[group.groupId.exact] =
                group.errorCode == 0
                ? .success(DescribedGroup(group))
                : .failure(APIError(.of(group.errorCode), about: "group \(group.groupId)"))
        }
        return found
    }

    func describeShareGroups(_ ids: [String]) throws -> [ExactText: Result<DescribedGroup, APIError>] {
        if ids.isEmpty || !call.image.supportsShareGroups { return [:] }
        var request = ShareGroupDescribeRequest()
        request.groupIds = ids
        return try call.kafka.callWithRetries(request).groups.reduce(into: [:]) { found, group in
            found[group.groupId.exact] =
                group.errorCode == 0
                ? .success(DescribedGroup(group))
                : .failure(APIError(.of(group.errorCode), about: "group \(group.groupId)"))
        }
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
}
