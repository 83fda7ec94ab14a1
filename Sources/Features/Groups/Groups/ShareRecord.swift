import Coordinators
import Messages
import Wire

enum ShareRecord: GroupRecord {
    case epoch(ShareGroupMetadataValue?)
    case metadata(member: String, ShareGroupMemberMetadataValue?)
    case current(member: String, ShareGroupCurrentMemberAssignmentValue?)

    static var epochType: Int16 { ShareGroupMetadataKey.recordType }
    static func tombstones(of id: String) -> [Self] {
        [.current(member: id, nil), .metadata(member: id, nil)]
    }

    init?(_ record: CoordinatorRecord, type: Int16) throws(WireError) {
        switch type {
        case Self.epochType: self = .epoch(try record.decodedValue())
        case ShareGroupMemberMetadataKey.recordType:
            self = try .metadata(member: record.memberID(), record.decodedValue())
        case ShareGroupCurrentMemberAssignmentKey.recordType:
            self = try .current(member: record.memberID(), record.decodedValue())
        default: return nil
        }
    }

    var stored: Stored {
        switch self {
        case .epoch(let value): (Self.epochType, nil, value)
        case .metadata(let id, let value): (ShareGroupMemberMetadataKey.recordType, id, value)
        case .current(let id, let value): (ShareGroupCurrentMemberAssignmentKey.recordType, id, value)
        }
    }
}
