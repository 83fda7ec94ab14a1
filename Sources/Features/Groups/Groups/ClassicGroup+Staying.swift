import Coordinators
import Messages
import Vocabulary

/// Who is here: what members get, that they are heard of, and how they go.
extension ClassicGroup {
    /// Whether the request is a member's, and why not.
    func refusal(of memberID: String, instance: String?) -> ErrorCode? {
        if let instance {
            guard let known = instances[instance] else { return .unknownMemberId }
            return known.exact == memberID.exact ? nil : .fencedInstanceId
        }
        return members[memberID] == nil ? .unknownMemberId : nil
    }

    /// It has a session's time again.
    func heard(of id: String) {
        guard let member = members[id], member.joining == nil else { return }
        desk.set(.session(group: self.id.exact, member: id.exact), inMs: member.sessionTimeoutMs)
    }

    private func isCurrent(_ generation: Int32, of member: String) -> Bool { generation == self.generation || generation == members[member]?.earlierGeneration }

    // MARK: - The assignment

    func sync(_ request: SyncGroupRequest, _ caller: Caller) {
        func refuse(_ code: ErrorCode) { desk.answer(caller, SyncGroupResponse(refusing: code)) }
        if let code = refusal(of: request.memberId, instance: request.groupInstanceId) { return refuse(code) }
        if request.generationId != generation { return refuse(.illegalGeneration) }
        if caller.version >= 5 || request.protocolType != nil || request.protocolName != nil {
            guard request.protocolType?.exact == protocolType?.exact, request.protocolName?.exact == protocolName?.exact else { return refuse(.inconsistentGroupProtocol) }
        }
        // All of the group is one record, and written anew when a static member restarts.
        if request.memberId.exact == leader?.exact {
            let bytes = request.assignments.reduce(0) { $0 + $1.assignment.count } + members.values.reduce(0) { $0 + $1.metadata(for: protocolName ?? "").count }
            guard bytes <= desk.settings.recordBytesMax else { return refuse(.unknownServerError) }
        }
        if state == .completing || state == .stable { members[request.memberId]!.owesSync = false }
        switch state {
        case .empty: refuse(.unknownMemberId)
        case .preparing: refuse(.rebalanceInProgress)
        case .stable:
            heard(of: request.memberId)
            desk.answer(caller, assigned(members[request.memberId]!))
        case .completing:
            if let earlier = members[request.memberId]!.syncing { desk.answer(earlier, SyncGroupResponse(refusing: .rebalanceInProgress)) }
            members[request.memberId]!.syncing = caller
            heard(of: request.memberId)
            if request.memberId.exact == leader?.exact { assign(request.assignments) }
        }
    }

    /// The leader has said who gets what.
    private func assign(_ assignments: [SyncGroupRequest.SyncGroupRequestAssignment]) {
        let byMember = Dictionary(assignments.map { ($0.memberId.exact, $0.assignment) }) { _, last in last }
        for id in members.keys { members[id]!.assignment = byMember[id] ?? [] }
        state = .stable
        save()
        for member in membersInOrder() {
            guard let caller = member.syncing else { continue }
            members[member.id]!.syncing = nil
            heard(of: member.id)
            desk.answer(caller, assigned(members[member.id]!))
        }
    }

    private func assigned(_ member: ClassicMember) -> SyncGroupResponse {
        .init(protocolType: protocolType, protocolName: protocolName, assignment: member.assignment)
    }

    func refuseSyncs(_ code: ErrorCode) {
        for member in membersInOrder() {
            members[member.id]!.assignment = []
            guard let caller = member.syncing else { continue }
            members[member.id]!.syncing = nil
            heard(of: member.id)
            desk.answer(caller, SyncGroupResponse(refusing: code))
        }
    }

    // MARK: - Staying and leaving

    func heartbeat(_ request: HeartbeatRequest) -> ErrorCode {
        if Canary.hidesRebalances.isChosen { return .none }
        if let code = refusal(of: request.memberId, instance: request.groupInstanceId) { return code }
        if !isCurrent(request.generationId, of: request.memberId) { return .illegalGeneration }
        heard(of: request.memberId)
        return state == .preparing ? .rebalanceInProgress : .none
    }

    /// - Parameter instance: alone it will do, for operators that remove a static member.
    func leave(_ memberID: String, instance: String?) -> ErrorCode {
        var id = memberID
        if let instance {
            guard let known = instances[instance] else { return .unknownMemberId }
            if !memberID.isEmpty, memberID.exact != known.exact { return .fencedInstanceId }
            id = known
        } else if unusedIDs.contains(memberID.exact) {
            dropUnusedID(memberID)
            if state == .preparing { joinedIfAll() }
            return .none
        }
        guard members[id] != nil else { return .unknownMemberId }
        drop(id, because: "left")
        return .none
    }

    /// The member is gone; the others share out its work.
    private func drop(_ id: String, because cause: String) {
        guard let member = remove(id) else { return }
        if let caller = member.joining { desk.answer(caller, JoinGroupResponse(refusing: .unknownMemberId, id, caller.version)) }
        if let caller = member.syncing { desk.answer(caller, SyncGroupResponse(refusing: .unknownMemberId)) }
        rebalance(because: "\(member.name) \(cause)")
    }

    func sessionEnded(_ id: String) {
        // Its heartbeats wait behind its SyncGroup request, whose response restarts the session.
        if members[id]?.syncing != nil { return }
        drop(id, because: "sent no heartbeat for \(members[id]?.sessionTimeoutMs ?? 0) ms")
    }

    func idExpired(_ id: String) {
        guard dropUnusedID(id) else { return }
        if state == .preparing { joinedIfAll() }
    }

    /// Who has not asked for its assignment until now will not.
    func syncingEnded() {
        let late = membersInOrder().filter(\.owesSync)
        if late.isEmpty { return }
        for member in late { remove(member.id) }
        rebalance(because: "\(late.map(\.name).joined(separator: ", ")) did not send SyncGroup in time")
    }

    // MARK: - Offsets

    /// Why it may not commit, in a group with members.
    func refusalToCommit(_ memberID: String, instance: String?, generation: Int32) -> ErrorCode? {
        if generation < 0, state == .empty { return nil }
        if generation >= 0 || !memberID.isEmpty || instance != nil {
            if let code = refusal(of: memberID, instance: instance) { return code }
            if !isCurrent(generation, of: memberID) { return .illegalGeneration }
        } else if state != .empty {
            return .unknownMemberId
        }
        return state == .completing ? .rebalanceInProgress : nil
    }
}
