import Coordinators
import Messages
import Wire

enum ConsumerRecord: GroupRecord {
    case epoch(ConsumerGroupMetadataValue?)
    case targetEpoch(ConsumerGroupTargetAssignmentMetadataValue?)
    case metadata(member: String, ConsumerGroupMemberMetadataValue?)
    case target(member: String, PartitionSet?)
    case current(member: String, ConsumerGroupCurrentMemberAssignmentValue?)

    static var epochType: Int16 { ConsumerGroupMetadataKey.recordType }

    static func tombstones(of id: String) -> [Self] {
        [.current(member: id, nil), .target(member: id, nil), .metadata(member: id, nil)]
    }

    init?(_ record: CoordinatorRecord, type: Int16) throws(WireError) {
        switch type {
        case Self.epochType: self = .epoch(try record.decodedValue())
        case ConsumerGroupTargetAssignmentMetadataKey.recordType:
            self = .targetEpoch(try record.decodedValue())
        case ConsumerGroupMemberMetadataKey.recordType:
            self = try .metadata(member: record.memberID(), record.decodedValue())
        case ConsumerGroupTargetAssignmentMemberKey.recordType:
            let value: ConsumerGroupTargetAssignmentMemberValue? = try record.decodedValue()
            let target = value.map { PartitionSet($0.topicPartitions.map { ($0.topicId, $0.partitions) }) }
            self = .target(member: try record.memberID(), target)
        case ConsumerGroupCurrentMemberAssignmentKey.recordType:
            let value: ConsumerGroupCurrentMemberAssignmentValue? = try record.decodedValue()
            if let value, ConsumerMember.State(rawValue: value.state) == nil {
                throw WireError(.unexpectedValue(Int(value.state)), at: 0, "state")
            }
            self = .current(member: try record.memberID(), value)
        default: return nil
        }
    }

    var stored: Stored {
        switch self {
        case .epoch(let value): return (Self.epochType, nil, value)
        case .targetEpoch(let value): return (ConsumerGroupTargetAssignmentMetadataKey.recordType, nil, value)
        case .metadata(let id, let value): return (ConsumerGroupMemberMetadataKey.recordType, id, value)
        case .current(let id, let value):
            return (ConsumerGroupCurrentMemberAssignmentKey.recordType, id, value)
        case .target(let id, let target):
            var value = ConsumerGroupTargetAssignmentMemberValue()
            value.topicPartitions = target?.sorted.map { .init($0) } ?? []
            return (ConsumerGroupTargetAssignmentMemberKey.recordType, id, target == nil ? nil : value)
        }
    }
}
