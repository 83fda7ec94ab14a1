import Messages
import Vocabulary
import Wire

/// How a refusal looks in each answer about groups.
enum GroupErrors {
    /// The one group that a request is about; nil where it may name several.
    static func group(of message: any Message) -> String? {
        switch message {
        case let message as JoinGroupRequest: message.groupId
        case let message as SyncGroupRequest: message.groupId
        case let message as HeartbeatRequest: message.groupId
        case let message as LeaveGroupRequest: message.groupId
        case let message as OffsetCommitRequest: message.groupId
        case let message as TxnOffsetCommitRequest: message.groupId
        case let message as OffsetDeleteRequest: message.groupId
        case let message as ConsumerGroupHeartbeatRequest: message.groupId
        default: nil
        }
    }

    @_optimize(none)
    static func answer(to message: any Message, _ error: ErrorCode, version: Int16) -> any Message {
        let code = error.rawValue
        switch message {
        case let message as JoinGroupRequest:
            var answer = JoinGroupResponse()
            (answer.errorCode, answer.memberId) = (code, message.memberId)
            answer.protocolName = version >= 7 ? nil : ""
            return answer
        case is SyncGroupRequest:
            var answer = SyncGroupResponse()
            answer.errorCode = code
            return answer
        case is HeartbeatRequest:
            var answer = HeartbeatResponse()
            answer.errorCode = code
            return answer
        case is ConsumerGroupHeartbeatRequest:
            var answer = ConsumerGroupHeartbeatResponse()
            answer.errorCode = code
            if error == .invalidGroupId { (answer.errorCode, answer.errorMessage) = (ErrorCode.invalidRequest.rawValue, "GroupId can't be empty.") }
            return answer
        case let message as ConsumerGroupDescribeRequest:
            var answer = ConsumerGroupDescribeResponse()
            answer.groups = message.groupIds.map { describedConsumers($0, error) }
            return answer
        case is LeaveGroupRequest:
            var answer = LeaveGroupResponse()
            answer.errorCode = code
            return answer
        case let message as OffsetCommitRequest:
            var answer = OffsetCommitResponse()
            answer.topics = message.topics.map { wanted in
                var topic = OffsetCommitResponse.OffsetCommitResponseTopic()
                (topic.name, topic.topicId) = (wanted.name, wanted.topicId)
                topic.partitions = wanted.partitions.map { part in
                    var one = OffsetCommitResponse.OffsetCommitResponsePartition()
                    (one.partitionIndex, one.errorCode) = (part.partitionIndex, code)
                    return one
                }
                return topic
            }
            return answer
        case is OffsetDeleteRequest:
            var answer = OffsetDeleteResponse()
            answer.errorCode = code
            return answer
        case let message as OffsetFetchRequest:
            var answer = OffsetFetchResponse()
            if version >= 8 { answer.groups = message.groups.map { offsets(of: $0.groupId, error) } }
            else if version >= 2 { answer.errorCode = code }
            else {
                answer.topics = (message.topics ?? []).map { wanted in
                    var topic = OffsetFetchResponse.OffsetFetchResponseTopic()
                    topic.name = wanted.name
                    topic.partitions = wanted.partitionIndexes.map { index in
                        var one = OffsetFetchResponse.OffsetFetchResponsePartition()
                        (one.partitionIndex, one.committedOffset, one.errorCode) = (index, -1, code)
                        return one
                    }
                    return topic
                }
            }
            return answer
        case let message as DescribeGroupsRequest:
            var answer = DescribeGroupsResponse()
            answer.groups = message.groups.map { described($0, error) }
            return answer
        case let message as DeleteGroupsRequest:
            var answer = DeleteGroupsResponse()
            answer.results = message.groupsNames.map { deleted($0, error) }
            return answer
        case is ListGroupsRequest:
            var answer = ListGroupsResponse()
            answer.errorCode = code
            return answer
        default: invariantFailed("\(type(of: message)) is not a group request")
        }
    }

    static func offsets(of group: String, _ error: ErrorCode) -> OffsetFetchResponse.OffsetFetchResponseGroup {
        var answer = OffsetFetchResponse.OffsetFetchResponseGroup()
        (answer.groupId, answer.errorCode) = (group, error.rawValue)
        return answer
    }

    static func described(_ group: String, _ error: ErrorCode) -> DescribeGroupsResponse.DescribedGroup {
        var answer = DescribeGroupsResponse.DescribedGroup()
        (answer.groupId, answer.errorCode) = (group, error.rawValue)
        return answer
    }

    static func describedConsumers(_ group: String, _ error: ErrorCode) -> ConsumerGroupDescribeResponse.DescribedGroup {
        var answer = ConsumerGroupDescribeResponse.DescribedGroup()
        (answer.groupId, answer.errorCode) = (group, error.rawValue)
        return answer
    }

    static func deleted(_ group: String, _ error: ErrorCode) -> DeleteGroupsResponse.DeletableGroupResult {
        var answer = DeleteGroupsResponse.DeletableGroupResult()
        (answer.groupId, answer.errorCode) = (group, error.rawValue)
        return answer
    }
}
