import Coordinators
import Messages
import Wire

/// A record of an `AssignedGroup`, in Kafka's format. A nil value is a tombstone.
protocol GroupRecord {
    typealias Stored = (type: Int16, member: String?, value: (any VersionedMessage)?)

    /// The tombstone of this record type deletes the group.
    static var epochType: Int16 { get }
    static func tombstones(of member: String) -> [Self]

    /// Nil for the records of offsets and of other types of group.
    init?(_ record: CoordinatorRecord, type: Int16) throws(WireError)
    var stored: Stored { get }
}

// The keys of all three types of group have one of these two layouts.
private typealias GroupKey = ConsumerGroupMetadataKey
private typealias MemberKey = ConsumerGroupMemberMetadataKey

extension GroupRecord {
    func encoded(group: String) -> CoordinatorRecord {
        let (type, member, value) = stored
        guard let member else {
            let key = GroupKey(groupId: group)
            return CoordinatorRecord(type, key, value)
        }
        let key = MemberKey(groupId: group, memberId: member)
        return CoordinatorRecord(type, key, value)
    }
}

extension CoordinatorRecord {
    func decodedKey<Key: VersionedMessage>(as _: Key.Type) throws(WireError) -> Key {
        var afterType = 2
        return try Key(key.span.bytes, &afterType, version: 0)
    }

    func memberID() throws(WireError) -> String { try decodedKey(as: MemberKey.self).memberId }
}

extension AssignedGroup {
    /// - Returns: false if the record is not of this type of group.
    static func replay(_ record: CoordinatorRecord, type: Int16, in table: GroupTable) throws(WireError)
        -> Bool
    {
        guard let decoded = try Record(record, type: type) else { return false }
        let id = try record.decodedKey(as: GroupKey.self).groupId
        if record.value != nil {
            table.make(id, as: Self.self).apply(decoded)
        } else if type == Record.epochType {
            table.replayTombstone(of: id, Self.type)
        } else {
            table[id, as: Self.self]?.apply(decoded)
        }
        return true
    }
}
