package import Coordinators
import HashTreeCollections
package import Messages
package import Metadata
package import Vocabulary
import Wire

/// The share groups of one `GroupShard`. Their delivery state is with the share coordinator.
package final class ShareGroups {
    package struct Settings: Equatable, Sendable {
        package var sessionTimeoutMs: Int32 = 45_000
        package var heartbeatIntervalMs: Int32 = 5000
        package var sizeMax: Int = 200

        package init() {}
    }

    /// While a subscribed topic does not exist, so that the member learns of its creation soon.
    private static let waitingIntervalMs: Int32 = 1000
    private static let memberIDBytesMax: Int = 255
    /// A member's assignment must fit into one record.
    private static let partitionsMax: Int = 100_000

    private let desk: GroupDesk
    private let table: GroupTable

    init(_ desk: GroupDesk, _ table: GroupTable) { (self.desk, self.table) = (desk, table) }

    package func contains(_ id: String) -> Bool { table[id]?.type == .share }

    private func find(_ id: String) -> ShareGroup? { table[id, as: ShareGroup.self] }

    // MARK: - Replay

    /// - Returns: false if the record is of another kind of group.
    func replay(_ record: CoordinatorRecord) throws(WireError) -> Bool {
        let bytes = record.key.span.bytes
        var at = 0
        switch try readInt16(bytes, &at, "type") {
        case ShareGroupMetadataKey.recordType:
            let id = try ShareGroupMetadataKey(bytes, &at, version: 0).groupId
            let value: ShareGroupMetadataValue? = try record.decodedValue()
            if let value {
                makeGroup(id).replay(epoch: value.epoch)
            } else {
                table.replayTombstone(of: id, .share)
            }
        case ShareGroupMemberMetadataKey.recordType:
            let key = try ShareGroupMemberMetadataKey(bytes, &at, version: 0)
            let value: ShareGroupMemberMetadataValue? = try record.decodedValue()
            if let value {
                replay(key.groupId, key.memberId) { $0.metadata = value }
            } else {
                find(key.groupId)?.set(key.memberId, to: nil)
            }
        case ShareGroupCurrentMemberAssignmentKey.recordType:
            let key = try ShareGroupCurrentMemberAssignmentKey(bytes, &at, version: 0)
            // The member goes with its metadata.
            guard let value: ShareGroupCurrentMemberAssignmentValue = try record.decodedValue() else { break }
            replay(key.groupId, key.memberId) { member in
                (member.epoch, member.previousEpoch) = (value.memberEpoch, value.previousMemberEpoch)
                member.assignment = [:]
                for topic in value.assignedPartitions {
                    member.assignment[topic.topicId] = Int32(topic.partitions.count)
                }
            }
        default: return false
        }
        return true
    }

    /// After compaction, a member's records may come before its group's.
    private func replay(_ id: String, _ memberID: String, _ change: (inout ShareGroup.Member) -> Void) {
        let group = makeGroup(id)
        var member = group.members[memberID] ?? ShareGroup.Member()
        change(&member)
        group.set(memberID, to: member)
    }

    private func makeGroup(_ id: String) -> ShareGroup { table.make(id, as: ShareGroup.self) }

    // MARK: - Members

    package func heartbeat(_ request: ShareGroupHeartbeatRequest, _ caller: Caller)
        -> ShareGroupHeartbeatResponse
    {
        var response = ShareGroupHeartbeatResponse()
        do throws(GroupRefusal) {
            try check(request)
            let known = try member(sending: request)
            response.memberId = request.memberId
            if request.memberEpoch < 0 {
                find(request.groupId)?.remove(request.memberId, because: "left")
                response.memberEpoch = request.memberEpoch
            } else {
                try update(known, request, caller, &response)
            }
        } catch {
            response = ShareGroupHeartbeatResponse()
            (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
        }
        return response
    }

    private func check(_ request: ShareGroupHeartbeatRequest) throws(GroupRefusal) {
        try GroupRefusal.require(!request.memberId.isEmpty, "MemberId can't be empty.")
        try GroupRefusal.require(
            request.memberId.utf8.count <= Self.memberIDBytesMax, "MemberId exceeds 255 bytes.")
        try GroupRefusal.require(request.rackId != "", "RackId can't be empty.")
        try GroupRefusal.require(request.memberEpoch >= -1, "MemberEpoch is invalid.")
        try GroupRefusal.require(
            request.memberEpoch != 0 || request.subscribedTopicNames?.isEmpty == false,
            "SubscribedTopicNames must be set in first request.")
    }

    /// Nil for a member that is new.
    private func member(sending request: ShareGroupHeartbeatRequest) throws(GroupRefusal) -> ShareGroup
        .Member?
    {
        let (id, epoch) = (request.groupId, request.memberEpoch)
        if epoch == 0, table[id] == nil || contains(id) { return find(id)?.members[request.memberId] }
        guard let member = try existing(id).members[request.memberId] else {
            throw .unknownMember(request.memberId, of: id)
        }
        // The previous epoch means that our last response was lost.
        if epoch < 0 || epoch == member.epoch || epoch == member.previousEpoch { return member }
        throw .fenced(.share, epoch: epoch, known: member.epoch)
    }

    private func update(
        _ known: ShareGroup.Member?, _ request: ShareGroupHeartbeatRequest, _ caller: Caller,
        _ response: inout ShareGroupHeartbeatResponse
    ) throws(GroupRefusal) {
        let settings = desk.shareSettings(of: request.groupId)
        var next = known ?? ShareGroup.Member()
        (next.metadata.clientId, next.metadata.clientHost) = (caller.clientID, caller.host)
        if request.memberEpoch == 0 || request.rackId != nil { next.metadata.rackId = request.rackId }
        if let names = request.subscribedTopicNames {
            next.metadata.subscribedTopicNames = Set(names.map(\.exact)).sorted().map(\.text)
        }
        try checkLimits(next, replacing: known, in: request.groupId, sizeMax: settings.sizeMax)
        let member = makeGroup(request.groupId).update(
            request.memberId, next.metadata, joins: request.memberEpoch == 0, desk.image)
        desk.set(
            .session(group: request.groupId.exact, member: request.memberId.exact),
            inMs: settings.sessionTimeoutMs)
        response.memberEpoch = member.epoch
        let lacksTopic = member.assignment.count < member.metadata.subscribedTopicNames.count
        response.heartbeatIntervalMs = min(
            settings.heartbeatIntervalMs, lacksTopic ? Self.waitingIntervalMs : .max)
        // Kafka assigns in the second heartbeat, so a client may look for its partitions there.
        guard member.epoch != request.memberEpoch || request.subscribedTopicNames != nil || next.hasJustJoined
        else { return }
        var assignment = ShareGroupHeartbeatResponse.Assignment()
        assignment.topicPartitions = member.partitions.map {
            var topic = ShareGroupHeartbeatResponse.TopicPartitions()
            (topic.topicId, topic.partitions) = $0
            return topic
        }
        response.assignment = assignment
    }

    private func checkLimits(
        _ member: ShareGroup.Member, replacing known: ShareGroup.Member?, in id: String, sizeMax: Int
    )
        throws(GroupRefusal)
    {
        if known == nil, find(id)?.members.count ?? 0 >= sizeMax {
            throw .full(.share, sizeMax: sizeMax)
        }
        let partitions = member.metadata.subscribedTopicNames.reduce(0) {
            $0 + Int(desk.image.topic(named: $1)?.partitionCount ?? 0)
        }
        guard member.byteCount <= GroupDesk.memberBytesMax / 2, partitions <= Self.partitionsMax else {
            throw GroupRefusal(.invalidRequest, "The subscription is too large. Subscribe to fewer topics.")
        }
        if let error = desk.refusal(toAdd: member.byteCount - (known?.byteCount ?? 0)) {
            throw GroupRefusal(error, "The coordinator has reached its memory limit for group members.")
        }
    }

    /// The partition counts of the topics that a member is assigned.
    package func assignment(of member: String, in group: String) -> [TopicID: Int32] {
        find(group)?.members[member]?.assignment ?? [:]
    }

    // MARK: - Administration

    private func existing(_ id: String) throws(GroupRefusal) -> ShareGroup {
        if table[id] == nil { throw GroupRefusal(.groupIdNotFound, "Share group \(id) not found.") }
        return try table.existing(id, as: ShareGroup.self)
    }

    /// Why the group's offsets may not be changed or deleted now.
    /// - Parameter creates: a missing group is created.
    package func errorForChange(of id: String, creates: Bool) -> (code: ErrorCode, message: String?)? {
        do throws(GroupRefusal) {
            if creates, table[id] == nil {
                if let error = desk.refusal(toAdd: id.utf8.count + GroupDesk.groupBytes) {
                    return (error, nil)
                }
                makeGroup(id).save()
            }
            return try existing(id).members.isEmpty
                ? nil : (.nonEmptyGroup, "Stop the group's members first.")
        } catch {
            return (error.code, error.message)
        }
    }

    /// Call this once the group's delivery state is deleted. A member that has joined meanwhile starts a new group.
    package func deleteIfEmpty(_ id: String) {
        guard let group = find(id), group.members.isEmpty else { return }
        table.remove(id)
        desk.forgetHistory(of: id)
    }

    @_optimize(none)
    package func describe(_ id: String, _ image: ClusterImage) -> ShareGroupDescribeResponse.DescribedGroup {
        var described = ShareGroupDescribeResponse.DescribedGroup()
        described.groupId = id
        do throws(GroupRefusal) {
            let group = try table.existing(id, as: ShareGroup.self)
            (described.groupState, described.assignorName) = (group.stateName, "simple")
            (described.groupEpoch, described.assignmentEpoch) = (group.epoch, group.epoch)
            described.members = group.members.sorted { $0.key < $1.key }.map { memberID, member in
                var entry = ShareGroupDescribeResponse.Member()
                (entry.memberId, entry.memberEpoch, entry.rackId) = (
                    memberID.text, member.epoch, member.metadata.rackId
                )
                (entry.clientId, entry.clientHost) = (member.metadata.clientId, member.metadata.clientHost)
                entry.subscribedTopicNames = member.metadata.subscribedTopicNames
                entry.assignment.topicPartitions = member.partitions.compactMap { topicID, partitions in
                    guard let name = image.topic(topicID)?.name else { return nil }
                    var topic = ShareGroupDescribeResponse.TopicPartitions()
                    (topic.topicId, topic.topicName, topic.partitions) = (topicID, name, partitions)
                    return topic
                }
                return entry
            }
        } catch {
            (described.errorCode, described.errorMessage) = (error.code.rawValue, error.message)
        }
        return described
    }
}
