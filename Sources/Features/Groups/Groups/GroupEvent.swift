import Coordinators
import Messages
import Wire

/// What a record says.
enum GroupEvent {
    case offset(OffsetCommitKey, OffsetCommitValue?)
    case classicGroup(String, GroupMetadataValue?)
    case consumerGroup(String, ConsumerGroupMetadataValue?)
    case consumerMember(group: String, member: String, ConsumerGroupMemberMetadataValue?)
    case assignmentEpoch(String, ConsumerGroupTargetAssignmentMetadataValue?)
    case target(group: String, member: String, ConsumerGroupTargetAssignmentMemberValue?)
    case assignment(group: String, member: String, ConsumerGroupCurrentMemberAssignmentValue?)

    init(_ record: CoordinatorRecord) throws(WireError) {
        let key = record.key.span.bytes
        var at = 0
        let type = try readInt16(key, &at, "type")
        switch type {
        case 0, OffsetCommitKey.recordType:
            self = .offset(try OffsetCommitKey(key, &at, version: 0), try record.decodedValue())
        case GroupMetadataKey.recordType:
            self = .classicGroup(try GroupMetadataKey(key, &at, version: 0).group, try record.decodedValue())
        case ConsumerGroupMetadataKey.recordType:
            self = .consumerGroup(try ConsumerGroupMetadataKey(key, &at, version: 0).groupId, try record.decodedValue())
        case ConsumerGroupMemberMetadataKey.recordType:
            let key = try ConsumerGroupMemberMetadataKey(key, &at, version: 0)
            self = .consumerMember(group: key.groupId, member: key.memberId, try record.decodedValue())
        case ConsumerGroupTargetAssignmentMetadataKey.recordType:
            self = .assignmentEpoch(try ConsumerGroupTargetAssignmentMetadataKey(key, &at, version: 0).groupId, try record.decodedValue())
        case ConsumerGroupTargetAssignmentMemberKey.recordType:
            let key = try ConsumerGroupTargetAssignmentMemberKey(key, &at, version: 0)
            self = .target(group: key.groupId, member: key.memberId, try record.decodedValue())
        case ConsumerGroupCurrentMemberAssignmentKey.recordType:
            let key = try ConsumerGroupCurrentMemberAssignmentKey(key, &at, version: 0)
            self = .assignment(group: key.groupId, member: key.memberId, try record.decodedValue())
        default: throw WireError(.unexpectedValue(Int(type)), at: 0, "type")
        }
    }
}
