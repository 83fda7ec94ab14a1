package import Coordinators
package import Messages
package import Metadata
package import Vocabulary
package import Wire

/// The groups whose names fall to one partition of `__consumer_offsets`, and the offsets committed in their names.
package final class GroupShard: CoordinatorMachine {
    let desk: GroupDesk
    let table: GroupTable
    package let shares: ShareGroups
    package let streams: StreamsGroups
    var lookUps: [PatternLookUp] = []
    /// Groups whose patterns are being looked up.
    var lookingUp: Set<ExactText> = []
    /// What is still to be looked up before this shard is used; nil: it was not begun.
    private var preparing: [PatternLookUp]?
    /// They are still to be looked at for old offsets.
    var expiring: [ExactText] = []
    /// For the present pass over `expiring`.
    var logStarts: [TopicIDPartition: Offset] = [:]
    var retainedOffsets: [TopicPartition: Offset] = [:]
    let clockHistory: () -> ClockHistory
    var offsets: OffsetStore
    var hasRefusedOffsets = false
    var expiredOffsets: [GroupPosition] = []
    /// What the topics are called, and which there are.
    package var image: ClusterImage { didSet { desk.image = image } }

    package init(_ settings: GroupSettings, _ memory: MemoryAccount, members: MemoryAccount = MemoryAccount(), image: ClusterImage, now: Moment, seed: UInt64, clockHistory: @escaping () -> ClockHistory = { .steady }) {
        self.clockHistory = clockHistory
        offsets = OffsetStore(memory)
        desk = GroupDesk(settings, memory: members, now: now, seed: seed)
        table = GroupTable(desk)
        shares = ShareGroups(desk, table)
        streams = StreamsGroups(desk, table)
        self.image = image
        desk.image = image
    }

    func classicGroup(_ id: String) -> ClassicGroup? { table[id, as: ClassicGroup.self] }
    func consumerGroup(_ id: String) -> ConsumerGroup? { table[id, as: ConsumerGroup.self] }

    package func turn(to now: Moment) { desk.now = now }
    package func configure(_ settings: GroupSettings) { desk.settings = settings }

    package func takeRecords() -> [CoordinatorRecord] {
        desk.chargeMemory(groupsWithoutOffsets: max(0, table.count - offsets.committed.count))
        defer { desk.records.removeAll(keepingCapacity: true) }
        return desk.records
    }

    package func takeAnswers() -> [CoordinatorAnswer<GroupResponse>] {
        defer { desk.answers.removeAll(keepingCapacity: true) }
        return desk.answers
    }

    /// Why groups were rebalanced since the last call.
    package func takeNews() -> [Rebalance] {
        defer { desk.news.removeAll(keepingCapacity: true) }
        return desk.news
    }

    /// Whether offsets were refused since the last call because memory is full.
    package func takeOffsetsRefused() -> Bool {
        defer { hasRefusedOffsets = false }
        return hasRefusedOffsets
    }

    /// The offsets of existing topics that expired since the last call.
    package func takeExpiredOffsets() -> [GroupPosition] {
        defer { expiredOffsets = [] }
        return expiredOffsets
    }

    /// Whether a member was refused for lack of memory since the last call.
    package func takeMembersRefused() -> Bool { desk.takeMembersRefused() }

    // MARK: - What earlier coordinators wrote

    package func replay(_ record: CoordinatorRecord) throws(WireError) {
        var at = 0
        let type = try readInt16(record.key.span.bytes, &at, "type")
        switch type {
        case 0, OffsetCommitKey.recordType:
            let key = try record.decodedKey(as: OffsetCommitKey.self)
            let value: OffsetCommitValue? = try record.decodedValue()
            let place = OffsetPlace(group: key.group, topic: TopicName.repaired(key.topic), partition: key.partition)
            if let value { store(CommittedOffset(value), at: place, by: record.producer) } else { offsets.forget(place) }
        case GroupMetadataKey.recordType:
            let id = try record.decodedKey(as: GroupMetadataKey.self).group
            let value: GroupMetadataValue? = try record.decodedValue()
            if let value { table.insert(ClassicGroup(id, value, desk)) } else { table.replayTombstone(of: id, .classic) }
        default:
            if try ConsumerGroup.replay(record, type: type, in: table) { return }
            if try ShareGroup.replay(record, type: type, in: table) { return }
            if try StreamsGroup.replay(record, type: type, in: table) { return }
            throw WireError(.unexpectedValue(Int(type)), at: 0, "type")
        }
    }

    /// Looks up what their members' patterns mean, so that nothing has changed for them.
    package func prepare() -> Bool {
        let open = preparing ?? table.sorted.compactMap { $0 as? ConsumerGroup }.filter(\.topics.hasPatterns).map {
            PatternLookUp(group: $0.id, patterns: $0.topics.patternsToLookUp(in: image), views: [], image: image)
        }
        preparing = open
        guard var lookUp = open.last else { return false }
        preparing!.removeLast()
        if lookUp.step() { preparing!.append(lookUp) } else { _ = consumerGroup(lookUp.group)!.found(lookUp.found, visible: [:], in: image) }
        return true
    }

    package func wake() {
        for id in offsets.committed.keys { beginToStore(in: id) }
        for group in table.sorted { group.wake() }
        desk.deadlines.set(.retention, at: desk.now.instant.adding(milliseconds: desk.settings.retentionCheckMs))
    }

    package func excuseDelay() {
        for group in table.sorted { group.restartSessions() }
    }

    /// Offsets are kept in the name of a group.
    func beginToStore(in id: ExactText) {
        if table[id.text] == nil { table.insert(ClassicGroup(id.text, desk)) }
    }

    // MARK: - Time

    package var nextDeadline: Instant? { desk.deadlines.next }

    package func advance() {
        while let timer = desk.deadlines.takeDue(at: desk.now.instant) {
            switch timer {
            case .session(let group, let member):
                table[group.text]?.sessionEnded(member.text)
                downgradeIfClassic(group.text)
            case .rebalance(let group, let member):
                table[group.text]?.rebalanceTimedOut(member.text)
                downgradeIfClassic(group.text)
            case .patterns(let group): lookUpPatterns(of: group.text)
            case .idUnused(let group, let member): classicGroup(group.text)?.idExpired(member.text)
            case .joined(let group): classicGroup(group.text)?.joiningEnded()
            case .synced(let group): classicGroup(group.text)?.syncingEnded()
            case .retention:
                // Many groups are looked at some at a time.
                let hasMore = expire()
                desk.deadlines.set(.retention, at: desk.now.instant.adding(milliseconds: hasMore ? 5 : desk.settings.retentionCheckMs))
            }
        }
    }

    // MARK: - Members' requests

    package func join(_ request: JoinGroupRequest, _ caller: Caller) {
        let settings = desk.settings
        guard settings.sessionTimeoutMinMs...max(settings.sessionTimeoutMinMs, settings.sessionTimeoutMaxMs) ~= request.sessionTimeoutMs else {
            return desk.answer(caller, JoinGroupResponse(refusing: .invalidSessionTimeout, request.memberId, caller.version))
        }
        guard request.protocols.count <= GroupDesk.protocolsMax else {
            return desk.answer(caller, JoinGroupResponse(refusing: .inconsistentGroupProtocol, request.memberId, caller.version))
        }
        let bytes = request.protocols.reduce(request.groupInstanceId?.utf8.count ?? 0) { $0 + $1.metadata.count + $1.name.utf8.count }
        // Who is there already has what it says counted.
        let counted = classicGroup(request.groupId)?.members[request.memberId]?.metadataBytes ?? consumerGroup(request.groupId)?.members[request.memberId]?.byteCount ?? 0
        if let refusal = bytes > GroupDesk.memberBytesMax ? .groupMaxSizeReached : desk.refusal(toAdd: bytes - counted) {
            return desk.answer(caller, JoinGroupResponse(refusing: refusal, request.memberId, caller.version))
        }
        if let group = consumerGroup(request.groupId), !group.isEmpty {
            let answer = group.join(request, caller, image)
            downgradeIfClassic(group.id)
            return desk.answer(caller, answer)
        }
        if let group = classicGroup(request.groupId) { return group.join(request, caller) }
        guard table.isAvailable(request.groupId) else {
            return desk.answer(caller, JoinGroupResponse(refusing: .inconsistentGroupProtocol, request.memberId, caller.version))
        }
        guard request.memberId.isEmpty else {
            return desk.answer(caller, JoinGroupResponse(refusing: .unknownMemberId, request.memberId, caller.version))
        }
        // It stays for a while, even if nobody gets into it.
        if let refusal = desk.refusal(toAdd: request.groupId.utf8.count + GroupDesk.groupBytes, isNewGroup: table[request.groupId] == nil) {
            return desk.answer(caller, JoinGroupResponse(refusing: refusal, request.memberId, caller.version))
        }
        table.remove(request.groupId)
        let group = table.make(request.groupId, as: ClassicGroup.self)
        group.countName()
        group.join(request, caller)
    }

    package func sync(_ request: SyncGroupRequest, _ caller: Caller) {
        if let group = consumerGroup(request.groupId) { return desk.answer(caller, group.sync(request, image)) }
        guard let group = classicGroup(request.groupId) else { return desk.answer(caller, SyncGroupResponse(refusing: .unknownMemberId)) }
        group.sync(request, caller)
    }

    package func heartbeat(_ request: HeartbeatRequest) -> HeartbeatResponse {
        let found = consumerGroup(request.groupId)?.heartbeat(request) ?? classicGroup(request.groupId)?.heartbeat(request)
        return HeartbeatResponse(errorCode: (found ?? .unknownMemberId).rawValue)
    }

    package func leave(_ request: LeaveGroupRequest, version: Int16) -> LeaveGroupResponse {
        var answer = LeaveGroupResponse()
        guard version >= 3 else {
            answer.errorCode = leave(request.groupId, request.memberId, instance: nil).rawValue
            return answer
        }
        answer.members = request.members.map { member in
            .init(
                memberId: member.memberId, groupInstanceId: member.groupInstanceId,
                errorCode: leave(request.groupId, member.memberId, instance: member.groupInstanceId).rawValue)
        }
        return answer
    }

    private func leave(_ group: String, _ member: String, instance: String?) -> ErrorCode {
        guard let consumers = consumerGroup(group) else { return classicGroup(group)?.leave(member, instance: instance) ?? .unknownMemberId }
        defer { downgradeIfClassic(group) }
        return consumers.leave(member, instance: instance)
    }
}
