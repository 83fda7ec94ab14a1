import Coordinators
import Messages
import Metadata
import Vocabulary
import Wire

/// The members of a share group (KIP-932).
///
/// Every member is assigned all partitions of its topics. No partition then waits for a slow or dead member, and no
/// member's assignment depends on another's.
final class ShareGroup {
    struct Member {
        var metadata: ShareGroupMemberMetadataValue = ShareGroupMemberMetadataValue()
        var epoch: Int32 = 0
        var previousEpoch: Int32 = -1
        /// Partition counts.
        var assignment: [TopicID: Int32] = [:]
        /// Its last heartbeat was its first. Not stored.
        var hasJustJoined: Bool = false

        /// Its share of the shard's memory limit.
        var byteCount: Int {
            GroupDesk.groupBytes + metadata.size(version: 0) + 16 * metadata.subscribedTopicNames.count
        }

        var partitions: [(topic: TopicID, partitions: [Int32])] {
            assignment.sorted { $0.key < $1.key }.map { ($0.key, Array(0..<$0.value)) }
        }
    }

    let id: String
    /// Kafka's groups start at 1 too, so the first member gets 2.
    private(set) var epoch: Int32 = 1
    private(set) var members: [ExactText: Member] = [:]
    private let desk: GroupDesk
    /// The assignment that last raised the epoch. Other members that get the same one share that epoch.
    private var lastAssignment: [TopicID: Int32] = [:]

    init(_ id: String, _ desk: GroupDesk) {
        self.id = id
        self.desk = desk
        desk.metadataBytes += id.utf8.count + GroupDesk.groupBytes
    }

    deinit {
        desk.metadataBytes -= members.values.reduce(id.utf8.count + GroupDesk.groupBytes) {
            $0 + $1.byteCount
        }
    }

    func restartSessions() {
        let timeoutMs = desk.shareSettings(of: id).sessionTimeoutMs
        for member in members.keys.sorted() {
            desk.set(.session(group: id.exact, member: member), inMs: timeoutMs)
        }
    }

    func set(_ memberID: String, to member: Member?) {
        desk.metadataBytes += (member?.byteCount ?? 0) - (members[memberID]?.byteCount ?? 0)
        members[memberID] = member
    }

    func replay(epoch: Int32) { self.epoch = epoch }

    /// Stores a member's new metadata, and gives it a new epoch if its partitions have changed.
    func update(
        _ memberID: String, _ metadata: ShareGroupMemberMetadataValue, joins: Bool, _ image: ClusterImage
    ) -> Member {
        let old = members[memberID]
        var member = old ?? Member()
        (member.metadata, member.assignment, member.hasJustJoined) = (metadata, [:], joins)
        for name in metadata.subscribedTopicNames {
            if let topic = image.topic(named: name) { member.assignment[topic.id] = topic.partitionCount }
        }
        if old?.metadata.encoded(version: 0) != metadata.encoded(version: 0) {
            desk.records.append(metadataRecord(memberID, metadata))
        }
        if old?.assignment != member.assignment {
            if old == nil || member.epoch >= epoch || member.assignment != lastAssignment {
                raiseEpoch(
                    because: old == nil
                        ? "member \(memberID) joined" : "the topics of member \(memberID) changed"
                )
                lastAssignment = member.assignment
            }
            (member.previousEpoch, member.epoch) = (member.epoch, epoch)
            desk.records.append(assignmentRecord(memberID, member))
        }
        set(memberID, to: member)
        return member
    }

    func remove(_ memberID: String, because cause: String) {
        guard members[memberID] != nil else { return }
        set(memberID, to: nil)
        desk.deadlines.cancel(.session(group: id.exact, member: memberID.exact))
        desk.records += [assignmentRecord(memberID, nil), metadataRecord(memberID, nil)]
        raiseEpoch(because: "member \(memberID) \(cause)")
    }

    private func raiseEpoch(because cause: String) {
        epoch = epoch == .max ? 1 : epoch + 1
        desk.note(id, epoch, cause)
        save()
    }

    // MARK: - Records

    func save() {
        var value = ShareGroupMetadataValue()
        value.epoch = epoch
        desk.records.append(groupRecord(value))
    }

    /// The group must be empty.
    func forget() { desk.records.append(groupRecord(nil)) }

    private func groupRecord(_ value: ShareGroupMetadataValue?) -> CoordinatorRecord {
        var key = ShareGroupMetadataKey()
        key.groupId = id
        return CoordinatorRecord(ShareGroupMetadataKey.recordType, key, value)
    }

    private func metadataRecord(_ memberID: String, _ value: ShareGroupMemberMetadataValue?)
        -> CoordinatorRecord
    {
        var key = ShareGroupMemberMetadataKey()
        (key.groupId, key.memberId) = (id, memberID)
        return CoordinatorRecord(ShareGroupMemberMetadataKey.recordType, key, value)
    }

    private func assignmentRecord(_ memberID: String, _ member: Member?) -> CoordinatorRecord {
        var key = ShareGroupCurrentMemberAssignmentKey()
        (key.groupId, key.memberId) = (id, memberID)
        let value = member.map { member in
            var value = ShareGroupCurrentMemberAssignmentValue()
            (value.memberEpoch, value.previousMemberEpoch) = (member.epoch, member.previousEpoch)
            value.assignedPartitions = member.partitions.map {
                var topic = ShareGroupCurrentMemberAssignmentValue.TopicPartitions()
                (topic.topicId, topic.partitions) = $0
                return topic
            }
            return value
        }
        return CoordinatorRecord(ShareGroupCurrentMemberAssignmentKey.recordType, key, value)
    }
}
