import Coordinators
import Messages
import Metadata
import Vocabulary
import Wire

/// Consumers of the classic protocol in a group that the broker assigns: to them it looks like a classic group whose leader is somebody else.
extension ConsumerGroup {
    private static let classicProtocolType = "consumer"

    func join(_ request: JoinGroupRequest, _ caller: Caller, _ image: ClusterImage) -> JoinGroupResponse {
        func refuse(_ code: ErrorCode, _ id: String = "") -> JoinGroupResponse { JoinGroupResponse(refusing: code, id, caller.version) }
        if desk.settings.consumer.migration == .disabled { return refuse(.inconsistentGroupProtocol) }
        let known = request.groupInstanceId.flatMap { instances[$0] }
        if members[request.memberId] == nil, known == nil, members.count >= desk.settings.consumer.sizeMax { return refuse(.groupMaxSizeReached) }
        let names = Set(request.protocols.map(\.name.exact))
        let others = members.values.filter { $0.id.exact != request.memberId.exact && $0.id.exact != known?.exact }.compactMap(\.classic)
        guard request.protocolType == Self.classicProtocolType, let wish = request.protocols.first,
            names.contains(where: { name in others.allSatisfy { $0.protocols.contains { $0.name.exact == name } } })
        else { return refuse(.inconsistentGroupProtocol) }
        if request.memberId.isEmpty, request.groupInstanceId == nil, caller.version >= 4 { return refuse(.memberIdRequired, desk.newMemberID(caller.clientID)) }
        guard let subscription = ConsumerSubscription(wish.metadata) else { return refuse(.inconsistentGroupProtocol) }

        var member: ConsumerMember
        if let instance = request.groupInstanceId, let known {
            if request.memberId.isEmpty {
                member = replace(known, by: desk.newMemberID(instance))
            } else if request.memberId.exact == known.exact {
                member = members[known]!
            } else {
                return refuse(.fencedInstanceId)
            }
        } else if request.memberId.isEmpty {
            member = ConsumerMember(id: desk.newMemberID(request.groupInstanceId ?? caller.clientID))
        } else if request.groupInstanceId != nil {
            return refuse(.unknownMemberId)
        } else {
            member = members[request.memberId] ?? ConsumerMember(id: request.memberId)
        }
        let isNew = members[member.id] == nil
        (member.instanceID, member.rackID, member.clientID, member.host) = (request.groupInstanceId ?? member.instanceID, subscription.rackID, caller.clientID, caller.host)
        (member.topics, member.pattern, member.assignor) = (Set(subscription.topics.map(\.exact)).sorted(), nil, nil)
        member.rebalanceTimeoutMs = request.rebalanceTimeoutMs < 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs
        member.classic = ConsumerMember.Classic(sessionTimeoutMs: request.sessionTimeoutMs, protocols: request.protocols)
        let owned = PartitionSet(subscription.owned.compactMap { topic, partitions in image.topic(named: topic).map { ($0.id, partitions) } })
        let after = settle(member, owned: owned, image, isNew ? "\(member.name) joined" : "\(member.name) changed its subscription")
        heard(of: after)
        // Now it is to ask for its assignment.
        desk.set(.owing(group: id.exact, member: after.id.exact), inMs: after.rebalanceTimeoutMs)

        var answer = JoinGroupResponse()
        (answer.memberId, answer.generationId) = (after.id, after.epoch)
        (answer.protocolType, answer.protocolName) = (Self.classicProtocolType, wish.name)
        return answer
    }

    private func classicMember(_ memberID: String, instance: String?, generation: Int32) -> Result<ConsumerMember, GroupRefusal> {
        if let instance {
            guard let known = instances[instance] else { return .failure(GroupRefusal(.unknownMemberId)) }
            if known.exact != memberID.exact { return .failure(GroupRefusal(.fencedInstanceId)) }
        }
        guard let member = members[memberID], member.classic != nil else { return .failure(GroupRefusal(.unknownMemberId)) }
        return generation == member.epoch ? .success(member) : .failure(GroupRefusal(.illegalGeneration))
    }

    func sync(_ request: SyncGroupRequest, _ image: ClusterImage) -> SyncGroupResponse {
        let member: ConsumerMember
        switch classicMember(request.memberId, instance: request.groupInstanceId, generation: request.generationId) {
        case .failure(let refusal): return SyncGroupResponse(refusing: refusal.code)
        case .success(let found): member = found
        }
        let wish = member.classic!.protocols[0]
        if request.protocolType.map({ $0 != Self.classicProtocolType }) ?? false || request.protocolName.map({ $0.exact != wish.name.exact }) ?? false {
            return SyncGroupResponse(refusing: .inconsistentGroupProtocol)
        }
        desk.deadlines.cancel(.owing(group: id.exact, member: member.id.exact))
        heard(of: member)
        var answer = SyncGroupResponse()
        (answer.protocolType, answer.protocolName) = (Self.classicProtocolType, wish.name)
        answer.assignment = ConsumerSubscription.assignment(member.assigned.set, in: image, like: wish.metadata)
        return answer
    }

    /// It is asked to join again when there is something to let go of, or something new for it.
    func heartbeat(_ request: HeartbeatRequest) -> ErrorCode {
        switch classicMember(request.memberId, instance: request.groupInstanceId, generation: request.generationId) {
        case .failure(let refusal): return refusal.code
        case .success(let member):
            heard(of: member)
            guard member.epoch < epoch || member.state == .unrevoked || member.state == .unreleased && !waitsForOthers(member) else { return .none }
            let owing = GroupTimer.owing(group: id.exact, member: member.id.exact)
            if !desk.deadlines.isSet(owing) { desk.set(owing, inMs: member.rebalanceTimeoutMs) }
            return .rebalanceInProgress
        }
    }

    func leave(_ memberID: String, instance: String?) -> ErrorCode {
        var id = memberID
        if let instance {
            guard let known = instances[instance] else { return .unknownMemberId }
            if !memberID.isEmpty, memberID.exact != known.exact { return .fencedInstanceId }
            id = known
        }
        guard members[id] != nil else { return .unknownMemberId }
        drop(id, because: "left")
        return .none
    }

    /// False only for members that an earlier release admitted because their protocol names were equivalent.
    @_optimize(none)
    var hasCommonClassicProtocol: Bool {
        let names = members.values.map { Set(($0.classic?.protocols ?? []).map(\.name.exact)) }
        return names.first?.contains { name in names.allSatisfy { $0.contains(name) } } ?? false
    }

    // MARK: - From a classic group

    /// Nil: its members' metadata or assignments are not those of consumers.
    @_optimize(none)
    convenience init?(upgrading classic: ClassicGroup, _ image: ClusterImage) {
        guard classic.usesConsumerProtocol else { return nil }
        self.init(classic.id, classic.desk)
        beginEpochs(at: max(1, classic.generation))
        for old in classic.membersInOrder() {
            guard let wish = old.protocols.first(where: { $0.name.exact == classic.protocolName?.exact }) ?? old.protocols.first,
                let subscription = ConsumerSubscription(wish.metadata), let assigned = ConsumerSubscription.assigned(old.assignment, in: image)
            else { return nil }
            var member = ConsumerMember(id: old.id)
            (member.instanceID, member.rackID, member.clientID, member.host) = (old.instanceID, subscription.rackID, old.clientID, old.host)
            member.topics = Set(subscription.topics.map(\.exact)).sorted()
            member.rebalanceTimeoutMs = old.rebalanceTimeoutMs
            member.classic = ConsumerMember.Classic(sessionTimeoutMs: old.sessionTimeoutMs, protocols: old.protocols)
            (member.epoch, member.previousEpoch) = (epoch, epoch)
            for (topic, partitions) in assigned.byTopic {
                for partition in partitions {
                    if owner(of: topic, partition) != nil { return nil }
                    member.assigned[topic, partition] = epoch
                }
            }
            put(member)
            replay(target: assigned, of: member.id)
        }
    }

    /// Writes down all of it.
    func saveAll() {
        saveEpoch()
        saveAssignmentEpoch()
        for member in membersInOrder() {
            desk.records += [member.metadataRecord(id), member.assignmentRecord(id), ConsumerMember.targetRecord(id, member.id, targets[member.id] ?? PartitionSet())]
            heard(of: member)
        }
    }
}

extension ClassicGroup {
    /// Its members are told to come again: they will find another kind of group.
    func dissolve() {
        for member in membersInOrder() {
            if let caller = member.joining { desk.answer(caller, JoinGroupResponse(refusing: .rebalanceInProgress, member.id, caller.version)) }
            if let caller = member.syncing { desk.answer(caller, SyncGroupResponse(refusing: .rebalanceInProgress)) }
            remove(member.id)
        }
        for id in unusedIDs { dropUnusedID(id.text) }
        desk.deadlines.cancel(.joined(group: id.exact))
        desk.deadlines.cancel(.synced(group: id.exact))
        forget()
    }

    /// All of whose members speak the classic protocol.
    @_optimize(none)
    convenience init(downgrading group: ConsumerGroup, _ image: ClusterImage) {
        self.init(group.id, group.desk)
        generation = group.epoch
        protocolType = "consumer"
        for member in group.membersInOrder() {
            let form = member.classic!
            lastOrder += 1
            add(
                ClassicMember(
                    id: member.id, instanceID: member.instanceID, clientID: member.clientID, host: member.host, sessionTimeoutMs: form.sessionTimeoutMs,
                    rebalanceTimeoutMs: member.rebalanceTimeoutMs, protocols: form.protocols,
                    assignment: ConsumerSubscription.assignment(member.assigned.set, in: image, like: form.protocols[0].metadata), order: lastOrder,
                    isNew: false, earlierGeneration: member.epoch))
        }
        protocolName = selectProtocol()
        state = .stable
    }
}
