package import Coordinators
import HashTreeCollections
package import Messages
package import Metadata
package import Vocabulary
import Wire

/// The share groups of one `GroupShard`. Their delivery state is with the share coordinator.
package final class ShareGroups {
    /// While a subscribed topic does not exist, so that the member learns of its creation soon.
    private static let waitingIntervalMs: Int32 = 1000
    private static let memberIDBytesMax: Int = 255
    /// A member's assignment must fit into one record.
    private static let partitionsMax: Int = 100_000
    private static let departuresMax: Int = 1000

    private let desk: GroupDesk
    private let table: GroupTable
    /// The members that have left most recently, oldest first. Not stored.
    private var departures: ArraySlice<(group: ExactText, member: String, at: Instant)> = []

    init(_ desk: GroupDesk, _ table: GroupTable) { (self.desk, self.table) = (desk, table) }

    package func contains(_ id: String) -> Bool { table[id]?.type == .share }

    private func find(_ id: String) -> ShareGroup? { table[id, as: ShareGroup.self] }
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
                departures.append((request.groupId.exact, request.memberId, desk.now.instant))
                if departures.count > Self.departuresMax { departures.removeFirst() }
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
        let members = try existing(id).members
        let member = try members.existing(request.memberId)
        try members.checkEpoch(epoch, of: member)
        return member
    }

    private func update(
        _ known: ShareGroup.Member?, _ request: ShareGroupHeartbeatRequest, _ caller: Caller,
        _ response: inout ShareGroupHeartbeatResponse
    ) throws(GroupRefusal) {
        let settings = desk.shareSettings(of: request.groupId)
        var member = known ?? ShareGroup.Member(id: request.memberId)
        (member.metadata.clientId, member.metadata.clientHost) = (caller.clientID, caller.host)
        if request.memberEpoch == 0 || request.rackId != nil { member.metadata.rackId = request.rackId }
        if let names = request.subscribedTopicNames {
            member.metadata.subscribedTopicNames = Set(names.map(\.exact)).sorted().map(\.text)
        }
        try checkLimits(member, replacing: known, in: request.groupId, sizeMax: settings.sizeMax)
        let isSecondHeartbeat = member.hasJustJoined
        makeGroup(request.groupId).admit(&member, joins: request.memberEpoch == 0)
        response.memberEpoch = member.epoch
        let lacksTopic = member.assignment.count < member.metadata.subscribedTopicNames.count
        response.heartbeatIntervalMs = min(
            settings.heartbeatIntervalMs, lacksTopic ? Self.waitingIntervalMs : .max)
        // Kafka assigns in the second heartbeat, so a client may look for its partitions there.
        guard member.epoch != request.memberEpoch || request.subscribedTopicNames != nil || isSecondHeartbeat
        else { return }
        response.assignment = ShareGroupHeartbeatResponse.Assignment(
            topicPartitions: member.partitions.map { .init($0) })
    }

    private func checkLimits(
        _ member: ShareGroup.Member, replacing known: ShareGroup.Member?, in id: String, sizeMax: Int
    )
        throws(GroupRefusal)
    {
        if known == nil { try find(id)?.members.checkCapacity(for: member.id, sizeMax: sizeMax) }
        let partitions = member.metadata.subscribedTopicNames.reduce(0) {
            $0 + Int(desk.image.topic(named: $1)?.partitionCount ?? 0)
        }
        guard member.byteCount <= GroupDesk.memberBytesMax / 2, partitions <= Self.partitionsMax else {
            throw GroupRefusal(.invalidRequest, "The subscription is too large. Subscribe to fewer topics.")
        }
        if let error = desk.refusal(
            toAdd: member.byteCount - (known?.byteCount ?? 0), isNewGroup: table[id] == nil)
        {
            throw GroupRefusal(error, "The coordinator has reached its memory limit for group members.")
        }
    }

    /// The partition counts of the topics that a member is assigned.
    package func assignment(of member: String, in group: String) -> [TopicID: Int32] {
        find(group)?.members[member]?.assignment ?? [:]
    }

    /// How long ago each member sent its last heartbeat, which may be the one with which it left the group.
    ///
    /// A member that has not found this coordinator yet counts as alive until its session expires. Its client may be
    /// waiting for a former coordinator that hangs.
    package func heartbeatAges(in id: String) -> [(member: String, ageMs: Int64, hasLeft: Bool)] {
        guard let members = find(id)?.members else { return [] }
        let now = desk.now.instant
        let left = departures.filter { $0.group == id.exact && members[$0.member] == nil }
        return left.map { ($0.member, now.milliseconds(since: $0.at), true) }
            + members.sorted.map { ($0.id, now.milliseconds(since: $0.heardAt ?? now), false) }
    }

    // MARK: - Administration

    private func existing(_ id: String) throws(GroupRefusal) -> ShareGroup {
        if table[id] == nil { throw GroupRefusal(.groupIdNotFound, "Share group \(id) not found.") }
        return try table.existing(id, as: ShareGroup.self)
    }

    /// Why the group's offsets may not be changed or deleted now.
    /// - Parameters:
    ///   - creates: a missing group is created.
    ///   - topics: those whose offsets are set. Members that read only others do not matter, so that a running group
    ///     can get a position in a further topic. Empty for a deletion.
    package func errorForChange(of id: String, creates: Bool, topics: [TopicID]) -> (
        code: ErrorCode, message: String?
    )? {
        do throws(GroupRefusal) {
            if creates, table[id] == nil {
                if let error = desk.refusal(toAdd: id.utf8.count + GroupDesk.groupBytes, isNewGroup: true) {
                    return (error, nil)
                }
                makeGroup(id).save()
            }
            let names: Set<String> = Set(topics.compactMap { desk.image.topic($0)?.name })
            let isInUse: Bool = try existing(id).members.sorted.contains {
                names.isEmpty || !names.isDisjoint(with: $0.metadata.subscribedTopicNames)
            }
            return isInUse ? (.nonEmptyGroup, "Stop the group's members first.") : nil
        } catch {
            return (error.code, error.message)
        }
    }

    /// Call this once the group's delivery state is deleted. A member that has joined meanwhile starts a new group.
    package func deleteIfEmpty(_ id: String) {
        guard let group = find(id), group.isEmpty else { return }
        table.remove(id)
        desk.forgetHistory(of: id)
    }

    package func describe(_ id: String, _ image: ClusterImage) -> ShareGroupDescribeResponse.DescribedGroup {
        var described = ShareGroupDescribeResponse.DescribedGroup(groupId: id)
        do throws(GroupRefusal) {
            let group = try table.existing(id, as: ShareGroup.self)
            (described.groupState, described.assignorName) = (group.stateName, "simple")
            (described.groupEpoch, described.assignmentEpoch) = (group.epoch, group.epoch)
            described.members = group.members.sorted.map { member in
                var entry = ShareGroupDescribeResponse.Member(
                    memberId: member.id, rackId: member.metadata.rackId, memberEpoch: member.epoch,
                    clientId: member.metadata.clientId, clientHost: member.metadata.clientHost,
                    subscribedTopicNames: member.metadata.subscribedTopicNames)
                entry.assignment.topicPartitions = member.partitions.compactMap { topicID, partitions in
                    guard let name = image.topic(topicID)?.name else { return nil }
                    return ShareGroupDescribeResponse.TopicPartitions(
                        topicId: topicID, topicName: name, partitions: partitions)
                }
                return entry
            }
        } catch {
            (described.errorCode, described.errorMessage) = (error.code.rawValue, error.message)
        }
        return described
    }
}
