import Coordinators
import Messages
import Vocabulary

/// Who comes, and who comes again.
extension ClassicGroup {
    func join(_ request: JoinGroupRequest, _ caller: Caller) {
        func refuse(_ code: ErrorCode, memberID: String? = nil) { desk.answer(caller, JoinGroupResponse(refusing: code, memberID ?? request.memberId, caller.version)) }

        guard isRoomFor(request.memberId) else { return refuse(.groupMaxSizeReached) }
        if let instance = request.groupInstanceId {
            guard let known = instances[instance] else {
                // An instance that nobody knows comes as a new member.
                if !request.memberId.isEmpty { return refuse(.unknownMemberId) }
                return takes(type: request.protocolType, request.protocols) ? admit(request, caller) : refuse(.inconsistentGroupProtocol)
            }
            if request.memberId.isEmpty {
                guard takesAgain(known, request) else { return refuse(.inconsistentGroupProtocol) }
                return replace(known, by: request, caller)
            }
            if request.memberId.exact != known.exact { return refuse(.fencedInstanceId) }
        } else if request.memberId.isEmpty {
            guard takes(type: request.protocolType, request.protocols) else { return refuse(.inconsistentGroupProtocol) }
            // A client that would lose our answer must not leave a member behind (KIP-394).
            guard caller.version >= 4 else { return admit(request, caller) }
            let id = desk.newMemberID(caller.clientID)
            if let refusal = desk.refusal(toAdd: id.utf8.count + GroupDesk.groupBytes) { return refuse(refusal) }
            unusedIDs.insert(id.exact)
            desk.metadataBytes += id.utf8.count + GroupDesk.groupBytes
            desk.set(.idUnused(group: self.id.exact, member: id.exact), inMs: request.sessionTimeoutMs)
            return refuse(.memberIdRequired, memberID: id)
        }
        if unusedIDs.contains(request.memberId.exact) {
            guard takes(type: request.protocolType, request.protocols) else { return refuse(.inconsistentGroupProtocol) }
            dropUnusedID(request.memberId)
            return admit(request, caller, as: request.memberId)
        }
        guard let member = members[request.memberId] else { return refuse(.unknownMemberId) }
        guard takesAgain(member.id, request) else { return refuse(.inconsistentGroupProtocol) }
        joinAgain(member, request, caller)
    }

    private func isRoomFor(_ id: String) -> Bool {
        switch state {
        case .empty: true
        case .preparing: members[id]?.joining != nil || joiningCount < desk.settings.sizeMax
        case .completing, .stable: members[id] != nil || members.count < desk.settings.sizeMax
        }
    }

    /// Whether a member may change to these protocols: the others must know one of them.
    private func takesAgain(_ member: String, _ request: JoinGroupRequest) -> Bool {
        if request.protocols.isEmpty || request.protocolType.exact != protocolType?.exact { return false }
        let old = members[member]!.protocols
        setProtocols(request.protocols, of: member)
        defer { setProtocols(old, of: member) }
        return takes(type: request.protocolType, request.protocols)
    }

    private func admit(_ request: JoinGroupRequest, _ caller: Caller, as id: String? = nil) {
        lastOrder += 1
        let member = ClassicMember(
            id: id ?? desk.newMemberID(request.groupInstanceId ?? caller.clientID), instanceID: request.groupInstanceId, clientID: caller.clientID, host: caller.host,
            sessionTimeoutMs: request.sessionTimeoutMs, rebalanceTimeoutMs: request.rebalanceTimeout, protocols: request.protocols,
            order: lastOrder, joining: caller)
        if members.isEmpty { protocolType = request.protocolType }
        add(member)
        hasGrown = true
        // Nobody hears of a member that waits for its first answer, and its client may be gone.
        desk.set(.session(group: self.id.exact, member: member.id.exact), inMs: Self.newMemberMs)
        rebalance(because: "\(member.name) joined")
    }

    private static let newMemberMs: Int32 = 5 * 60_000

    private func joinAgain(_ member: ClassicMember, _ request: JoinGroupRequest, _ caller: Caller) {
        switch state {
        case .stable where leader?.exact != member.id.exact && member.matches(request.protocols), .completing where member.matches(request.protocols):
            // Its answer was lost: it is told the same again.
            members[member.id]!.joining = nil
            heard(of: member.id)
            desk.answer(caller, joined(member, version: caller.version))
        case .stable, .completing, .preparing:
            setProtocols(request.protocols, of: member.id)
            members[member.id]!.sessionTimeoutMs = request.sessionTimeoutMs
            members[member.id]!.rebalanceTimeoutMs = request.rebalanceTimeout
            hold(member.id, caller)
            rebalance(because: "\(member.name) rejoined to update its subscription or assignment")
        case .empty: invariantFailed("group \(id) is empty and has the member \(member.id)")
        }
    }

    /// The member waits until all have joined. An earlier request of its own will not be answered any more, but for this.
    private func hold(_ id: String, _ caller: Caller) {
        if let earlier = members[id]!.joining {
            desk.answer(earlier, JoinGroupResponse(refusing: .unknownMemberId, id, earlier.version))
        } else {
            joiningCount += 1
        }
        members[id]!.joining = caller
        desk.deadlines.cancel(.session(group: self.id.exact, member: id.exact))
    }

    /// A static member has restarted: it takes its former self's place.
    private func replace(_ old: String, by request: JoinGroupRequest, _ caller: Caller) {
        let before = members[old]!
        let wasLeader = leader?.exact == old.exact
        let formerLeader = leader
        remove(old)
        if let waiting = before.joining { desk.answer(waiting, JoinGroupResponse(refusing: .fencedInstanceId, old, waiting.version)) }
        if let waiting = before.syncing { desk.answer(waiting, SyncGroupResponse(refusing: .fencedInstanceId)) }
        var member = ClassicMember(
            id: desk.newMemberID(request.groupInstanceId ?? caller.clientID), instanceID: request.groupInstanceId, clientID: caller.clientID, host: caller.host,
            sessionTimeoutMs: request.sessionTimeoutMs, rebalanceTimeoutMs: request.rebalanceTimeout, protocols: request.protocols,
            assignment: before.assignment, order: before.order, isNew: before.isNew)
        if state == .preparing || state == .completing { member.joining = caller }
        add(member)
        if wasLeader { leader = member.id }
        switch state {
        case .preparing, .completing: rebalance(because: "\(member.name) has restarted")
        case .stable:
            guard selectProtocol().exact == protocolName?.exact else {
                hold(member.id, caller)
                return rebalance(because: "\(member.name) has restarted with different protocols")
            }
            // The others need not notice.
            heard(of: member.id)
            save()
            var answer = joined(member, version: caller.version)
            if wasLeader, caller.version < 9 {
                // It must not assign anew; that it need not, older clients cannot be told: so somebody else leads, for all it knows.
                (answer.leader, answer.members) = (formerLeader ?? "", [])
            }
            if wasLeader, caller.version >= 9 { answer.skipAssignment = true }
            desk.answer(caller, answer)
        case .empty: invariantFailed("group \(id) is empty and has the instance \(request.groupInstanceId ?? "")")
        }
    }

    /// - Returns: whether there was one.
    @discardableResult
    func dropUnusedID(_ id: String) -> Bool {
        guard unusedIDs.remove(id.exact) != nil else { return false }
        desk.metadataBytes -= id.utf8.count + GroupDesk.groupBytes
        desk.deadlines.cancel(.idUnused(group: self.id.exact, member: id.exact))
        return true
    }

    // MARK: - A rebalance

    /// Somebody came, left, or wants something else: all are asked to join again.
    func rebalance(because cause: String) {
        if state == .preparing {
            desk.noteMore(id, cause)
            return joinedIfAll()
        }
        desk.note(id, generation, cause)
        if state == .completing { refuseSyncs(.rebalanceInProgress) }
        if state == .empty, desk.settings.initialRebalanceDelayMs > 0 {
            // Workers often start together: one round for all of them (KIP-134).
            let longest = members.values.map(\.rebalanceTimeoutMs).max() ?? 0
            let delay = min(desk.settings.initialRebalanceDelayMs, longest)
            delayLeftMs = longest - delay
            hasGrown = false
            desk.set(.joined(group: id.exact), inMs: delay)
        } else {
            desk.set(.joined(group: id.exact), inMs: members.values.map(\.rebalanceTimeoutMs).max() ?? 0)
        }
        desk.deadlines.cancel(.synced(group: id.exact))
        state = .preparing
        joinedIfAll()
    }

    func joinedIfAll() {
        if delayLeftMs == nil, joiningCount == members.count, unusedIDs.isEmpty { begin() }
    }

    /// The time to join is over.
    func joiningEnded() {
        guard state == .preparing else { return }
        if let left = delayLeftMs, hasGrown, left > 0 {
            hasGrown = false
            let delay = min(desk.settings.initialRebalanceDelayMs, left)
            delayLeftMs = left - delay
            return desk.set(.joined(group: id.exact), inMs: delay)
        }
        begin()
    }

    /// The next generation begins with those who are here.
    private func begin() {
        desk.deadlines.cancel(.joined(group: id.exact))
        delayLeftMs = nil
        // A static member may be restarting.
        for member in membersInOrder() where member.joining == nil && member.instanceID == nil { remove(member.id) }
        if !members.isEmpty, joiningCount == 0 {
            // Some want to be waited for no time at all: this comes again until they are gone.
            return desk.set(.joined(group: id.exact), inMs: max(1000, members.values.map(\.rebalanceTimeoutMs).max() ?? 0))
        }
        if leader.flatMap({ members[$0]?.joining }) == nil { leader = membersInOrder().first { $0.joining != nil }?.id }
        generation = generation == .max ? 1 : generation + 1
        for id in members.keys { members[id]!.earlierGeneration = nil }
        guard !members.isEmpty else {
            (state, protocolName, leader) = (.empty, nil, nil)
            emptySince = desk.now.timestamp
            return save()
        }
        protocolName = selectProtocol()
        state = .completing
        desk.set(.synced(group: id.exact), inMs: members.values.map(\.rebalanceTimeoutMs).max() ?? 0)
        for member in membersInOrder() {
            guard let caller = member.joining else { continue }
            members[member.id]!.joining = nil
            (members[member.id]!.isNew, members[member.id]!.owesSync) = (false, true)
            joiningCount -= 1
            heard(of: member.id)
            desk.answer(caller, joined(member, version: caller.version))
        }
    }

    private func joined(_ member: ClassicMember, version: Int16) -> JoinGroupResponse {
        var answer = JoinGroupResponse(
            generationId: generation, protocolType: protocolType, protocolName: protocolName,
            leader: leader ?? "", memberId: member.id)
        guard leader?.exact == member.id.exact, let name = protocolName else { return answer }
        answer.members = membersInOrder().map { other in
            .init(memberId: other.id, groupInstanceId: other.instanceID, metadata: other.metadata(for: name))
        }
        return answer
    }
}

extension JoinGroupRequest {
    /// Before version 1 it is the session's.
    fileprivate var rebalanceTimeout: Int32 { rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs }
}

extension JoinGroupResponse {
    init(refusing code: ErrorCode, _ memberID: String, _ version: Int16) {
        self.init(errorCode: code.rawValue, protocolName: version >= 7 ? nil : "", memberId: memberID)
    }
}

extension SyncGroupResponse {
    init(refusing code: ErrorCode) {
        self.init(errorCode: code.rawValue)
    }
}
