import Messages
import Requests
import Vocabulary

/// A group id that maps to this partition of `__consumer_offsets`.
func groupID(inPartition index: Int, of count: Int) -> String {
    (0...).lazy.map { "group-\($0)" }.first {
        CoordinatorKind.partition(of: $0, count: Int32(count)) == index
    }!
}

/// Commits an offset for partition 0 of `orders`, without being a member.
func makeCommit(_ group: String, offset: Int64) -> OffsetCommitRequest {
    var partition = OffsetCommitRequest.OffsetCommitRequestPartition()
    partition.committedOffset = offset
    var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
    (topic.name, topic.partitions) = ("orders", [partition])
    var request = OffsetCommitRequest()
    (request.groupId, request.topics) = (group, [topic])
    return request
}

func makeOffsetFetch(_ groups: [String]) -> OffsetFetchRequest {
    var request = OffsetFetchRequest()
    request.groups = groups.map { name in
        var group = OffsetFetchRequest.OffsetFetchRequestGroup()
        (group.groupId, group.topics) = (name, nil)
        return group
    }
    return request
}

/// Joins a KIP-848 group that subscribes to `orders`.
func makeJoiningHeartbeat(_ group: String) -> ConsumerGroupHeartbeatRequest {
    var request = ConsumerGroupHeartbeatRequest()
    (request.groupId, request.memberId, request.rebalanceTimeoutMs) = (group, "member", 60_000)
    (request.subscribedTopicNames, request.topicPartitions) = (["orders"], [])
    return request
}

extension OffsetCommitResponse {
    var firstError: ErrorCode? { ErrorCode(rawValue: topics[0].partitions[0].errorCode) }
}

extension OffsetFetchResponse {
    /// The first committed offset of each group.
    var offsets: [Int64?] { groups.map { $0.topics.first?.partitions.first?.committedOffset } }
}
