import Messages
import Vocabulary
import Wire

/// A client as a member of a group that shares the partitions out among itself: the classic protocol, eagerly.
extension KafkaClient {
    /// As long as members may take to join, and some more.
    private static let rebalanceMs: Int32 = 6000
    private static let patienceMs = Int64(rebalanceMs) * 2
    private static let protocolType = "consumer"

    /// Joins, or says that it is there.
    func takePart(_ coordinator: HostID) {
        if worker!.epoch == 0 { return join(coordinator) }
        let (member, asked) = (worker!.member, world.now)
        let request = HeartbeatRequest(
            groupId: Self.group, generationId: worker!.epoch, memberId: worker!.id,
            groupInstanceId: worker!.instance)
        worker!.nextHeartbeat = world.now.adding(milliseconds: 500)
        ask(request, version: 4, at: coordinator) { answer in
            guard self.worker!.member == member else { return }
            if answer.errorCode != 0 { return self.refusedPart(answer.errorCode) }
            if self.isCoordinator(coordinator) { self.workload.group.heard(of: member, at: asked) }
        }
    }

    private func join(_ coordinator: HostID) {
        letGo()
        let member = worker!.member
        let subscription = ConsumerProtocolSubscription(topics: [Self.work])
        let wish = JoinGroupRequest.JoinGroupRequestProtocol(
            name: "range", metadata: [0, 0] + subscription.encoded(version: 0))
        let request = JoinGroupRequest(
            groupId: Self.group, sessionTimeoutMs: Int32(GroupLedger.sessionMs),
            rebalanceTimeoutMs: Self.rebalanceMs, memberId: worker!.id, groupInstanceId: worker!.instance,
            protocolType: Self.protocolType, protocols: [wish])
        ask(request, version: 9, at: coordinator, patienceMs: Self.patienceMs) { answer in
            guard self.worker!.member == member else { return }
            switch ErrorCode(rawValue: answer.errorCode) {
            case .some(.none): self.synchronize(answer, coordinator)
            case .memberIdRequired: self.worker!.id = answer.memberId
            default: self.refusedPart(answer.errorCode)
            }
        }
    }

    /// Is told what it has; the leader tells all of them.
    private func synchronize(_ joined: JoinGroupResponse, _ coordinator: HostID) {
        let (member, asked) = (worker!.member, world.now)
        worker!.id = joined.memberId
        var request = SyncGroupRequest(
            groupId: Self.group, generationId: joined.generationId, memberId: joined.memberId,
            groupInstanceId: worker!.instance, protocolType: joined.protocolType,
            protocolName: joined.protocolName)
        if joined.leader == joined.memberId, !joined.skipAssignment { request.assignments = Self.share(among: joined.members) }
        ask(request, version: 5, at: coordinator, patienceMs: Self.patienceMs) { answer in
            guard self.worker!.member == member else { return }
            if answer.errorCode != 0 { return self.refusedPart(answer.errorCode) }
            let given = answer.assignment.map(Int32.init)
            self.world.note(self.place, "assigned", text: "\(given) in generation \(joined.generationId)")
            // One that was deposed, and does not know, may say again what it had decided.
            if self.isCoordinator(coordinator) {
                self.workload.hold(
                    GroupLedger.rule, client: self.number, self.workload.group.given(given, to: member, askedAt: asked, now: self.world.now))
            }
            self.worker!.epoch = joined.generationId
            for partition in given { self.worker!.positions.updateValue(nil, forKey: partition) }
        }
    }

    /// Nobody but the members reads assignments: a partition is a byte here.
    private static func share(among members: [JoinGroupResponse.JoinGroupResponseMember]) -> [SyncGroupRequest.SyncGroupRequestAssignment] {
        let ids = members.map(\.memberId).sorted()
        return ids.enumerated().map { index, id in
            SyncGroupRequest.SyncGroupRequestAssignment(
                memberId: id, assignment: (0..<UInt8(partitions)).filter { Int($0) % ids.count == index })
        }
    }

    private func letGo() {
        (worker!.epoch, worker!.positions) = (0, [:])
        workload.group.keeps([], worker!.member)
    }

    private func refusedPart(_ code: Int16) {
        switch ErrorCode(rawValue: code) {
        case .rebalanceInProgress, .illegalGeneration: letGo()
        case .unknownMemberId, .fencedInstanceId:
            letGo()
            worker!.id = ""
        default:
            world.note(place, "error:", text: "\(ErrorCode(rawValue: code).map { "\($0)" } ?? "\(code)")")
            worker!.coordinator = nil
        }
    }

    /// A static member only goes away: it is back soon.
    func leaveClassic(_ coordinator: HostID) {
        let (id, isStatic) = (worker!.id, worker!.instance != nil)
        workload.group.keeps([], worker!.member)
        beginLife()
        worker!.coordinator = coordinator
        if isStatic { return }
        let member = LeaveGroupRequest.MemberIdentity(memberId: id)
        let request = LeaveGroupRequest(groupId: Self.group, members: [member])
        ask(request, version: 5, at: coordinator) { _ in }
    }
}
