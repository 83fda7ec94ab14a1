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
        let known = members[instance: request.groupInstanceId]
        do { try members.checkCapacity(for: request.memberId, instance: request.groupInstanceId, sizeMax: desk.settings.consumer.sizeMax) } catch { return refuse(error.code) }
        let names = Set(request.protocols.map(\.name.exact))
        let others = members.values.filter { $0.id.exact != request.memberId.exact && $0.id.exact != known?.id.exact }.compactMap(\.classic)
        guard request.protocolType == Self.classicProtocolType, let wish = request.protocols.first,
            names.contains(where: { name in others.allSatisfy { $0.protocols.contains { $0.name.exact == name } } })
        else { return refuse(.inconsistentGroupProtocol) }
        if request.memberId.isEmpty, request.groupInstanceId == nil, caller.version >= 4 { return refuse(.memberIdRequired, desk.newMemberID(caller.clientID)) }
        guard let subscription = ConsumerSubscription(wish.metadata) else { return refuse(.inconsistentGroupProtocol) }

        var member: ConsumerMember
        if request.memberId.isEmpty {
            let id = desk.newMemberID(request.groupInstanceId ?? caller.clientID)
            member = known.map { replace($0, by: id) } ?? ConsumerMember(id: id)
        } else if let instance = request.groupInstanceId {
            do { member = try members.existing(request.memberId, instance: instance) } catch { return refuse(error.code) }
        } else {
            member = members[request.memberId] ?? ConsumerMember(id: request.memberId)
        }
        (member.instanceID, member.rackID, member.clientID, member.host) = (request.groupInstanceId ?? member.instanceID, subscription.rackID, caller.clientID, caller.host)
        (member.topics, member.pattern, member.assignor) = (Set(subscription.topics.map(\.exact)).sorted(), nil, nil)
        member.rebalanceTimeoutMs = request.rebalanceTimeoutMs < 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs
        member.classic = ConsumerMember.Classic(sessionTimeoutMs: request.sessionTimeoutMs, protocols: request.protocols)
        let owned = PartitionSet(subscription.owned.compactMap { topic, partitions in image.topic(named: topic).map { ($0.id, partitions) } })
        let after = admit(member, owned: owned, image)
        restartSession(of: after)
        // Now it is to ask for its assignment.
        setRebalanceTimer(of: after, inMs: after.rebalanceTimeoutMs)

        return JoinGroupResponse(
            generationId: after.epoch, protocolType: Self.classicProtocolType, protocolName: wish.name,
            memberId: after.id)
    }

    private func classicMember(_ memberID: String, instance: String?, generation: Int32) throws(GroupRefusal) -> ConsumerMember {
        let member = try members.existing(memberID, instance: instance)
        guard member.classic != nil else { throw GroupRefusal(.unknownMemberId) }
        guard generation == member.epoch else { throw GroupRefusal(.illegalGeneration) }
        return member
    }

    func sync(_ request: SyncGroupRequest, _ image: ClusterImage) -> SyncGroupResponse {
        let member: ConsumerMember
        do { member = try classicMember(request.memberId, instance: request.groupInstanceId, generation: request.generationId) } catch {
            return SyncGroupResponse(refusing: error.code)
        }
        let wish = member.classic!.protocols[0]
        if request.protocolType.map({ $0 != Self.classicProtocolType }) ?? false || request.protocolName.map({ $0.exact != wish.name.exact }) ?? false {
            return SyncGroupResponse(refusing: .inconsistentGroupProtocol)
        }
        setRebalanceTimer(of: member, inMs: nil)
        restartSession(of: member)
        return SyncGroupResponse(
            protocolType: Self.classicProtocolType, protocolName: wish.name,
            assignment: ConsumerSubscription.assignment(member.assigned.set, in: image, like: wish.metadata))
    }

    /// It is asked to join again when there is something to let go of, or something new for it.
    func heartbeat(_ request: HeartbeatRequest) -> ErrorCode {
        let member: ConsumerMember
        do { member = try classicMember(request.memberId, instance: request.groupInstanceId, generation: request.generationId) } catch { return error.code }
        restartSession(of: member)
        guard member.epoch < epoch || member.state == .unrevoked || member.state == .unreleased && !waitsForOthers(member) else { return .none }
        setRebalanceTimer(of: member, inMs: member.rebalanceTimeoutMs, restarts: false)
        return .rebalanceInProgress
    }

    func leave(_ memberID: String, instance: String?) -> ErrorCode {
        // An administrator removes a static member by its instance id alone.
        let id = memberID.isEmpty ? members[instance: instance]?.id ?? "" : memberID
        do { remove(try members.existing(id, instance: instance).id, because: "left") } catch { return error.code }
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
            apply(member, as: member.id)
            apply(.target(member: member.id, assigned))
        }
    }

    /// Writes down all of it.
    func saveAll() {
        writeEpochs()
        for member in members.sorted {
            write(member.metadataRecord, member.assignmentRecord, .target(member: member.id, target(of: member)))
            restartSession(of: member)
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
        for member in group.members.sorted {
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
