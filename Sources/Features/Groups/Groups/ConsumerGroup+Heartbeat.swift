import Coordinators
import Messages
import Metadata
import Vocabulary

/// Why a request about a group is refused, in Kafka's words.
struct GroupRefusal: Error {
    let code: ErrorCode
    let message: String?

    init(_ code: ErrorCode, _ message: String? = nil) {
        self.code = code
        self.message = message
    }
}

extension ConsumerGroup {
    /// A member is here, and may have joined, changed its mind, or let go of something.
    func heartbeat(_ request: ConsumerGroupHeartbeatRequest, _ caller: Caller, _ viewer: TopicViewer?, _ image: ClusterImage) throws(GroupRefusal) -> ConsumerGroupHeartbeatResponse {
        let owned = request.topicPartitions.map { PartitionSet($0.map { ($0.topicId, $0.partitions) }) }
        let isJoining = request.memberEpoch == 0
        var member = try self.member(request, owned)
        let isNew = members[member.id] == nil
        (member.clientID, member.host) = (caller.clientID, caller.host)
        if let instance = request.instanceId { member.instanceID = instance }
        if isJoining || request.rackId != nil { member.rackID = request.rackId }
        if request.rebalanceTimeoutMs >= 0 { member.rebalanceTimeoutMs = request.rebalanceTimeoutMs }
        if isJoining || request.serverAssignor != nil { member.assignor = request.serverAssignor }
        if let topics = request.subscribedTopicNames { member.topics = Set(topics.map(\.exact)).sorted() }
        if let pattern = request.subscribedTopicRegex { member.pattern = pattern.isEmpty ? nil : pattern.exact }
        member.classic = nil
        member.viewer = viewer
        let before = members[member.id]?.assigned.set ?? PartitionSet()
        let after = settle(member, owned: isJoining ? PartitionSet() : owned, image, isNew ? "\(member.name) joined" : "\(member.name) changed its subscription")
        heard(of: after)

        var answer = ConsumerGroupHeartbeatResponse()
        (answer.memberId, answer.memberEpoch) = (after.id, after.epoch)
        answer.heartbeatIntervalMs = desk.heartbeatIntervalMs(of: id, isSettled: after.state == .stable && after.epoch == epoch)
        let isWhole = request.rebalanceTimeoutMs >= 0 && (request.subscribedTopicNames != nil || request.subscribedTopicRegex != nil) && owned != nil
        if isJoining || isWhole || after.assigned.set != before { answer.assignment = after.assigned.set.told }
        return answer
    }

    /// Who sent this, as it is known; or as one that is new.
    private func member(_ request: ConsumerGroupHeartbeatRequest, _ owned: PartitionSet?) throws(GroupRefusal) -> ConsumerMember {
        let isJoining = request.memberEpoch == 0
        if let instance = request.instanceId {
            guard let known = instances[instance] else {
                if isJoining { return members[request.memberId] ?? ConsumerMember(id: request.memberId) }
                throw GroupRefusal(.unknownMemberId, "Instance id \(instance) is unknown.")
            }
            if known.exact == request.memberId.exact {
                if !isJoining { try check(members[known]!, request.memberEpoch, owned) }
                return members[known]!
            }
            guard isJoining else { throw GroupRefusal(.fencedInstanceId, "Static member \(request.memberId) with instance id \(instance) was fenced by member \(known).") }
            guard members[known]!.epoch == ConsumerMember.awayEpoch else {
                throw GroupRefusal(
                    .unreleasedInstanceId, "Static member \(request.memberId) with instance id \(instance) cannot join the group because the instance id is owned by \(known) member.")
            }
            return replace(known, by: request.memberId)
        }
        if let known = members[request.memberId] {
            if !isJoining { try check(known, request.memberEpoch, owned) }
            return known
        }
        guard isJoining else { throw .unknownMember(request.memberId, of: id) }
        return ConsumerMember(id: request.memberId)
    }

    private func check(_ member: ConsumerMember, _ epoch: Int32, _ owned: PartitionSet?) throws(GroupRefusal) {
        if epoch == member.epoch { return }
        // Our last answer may have been lost: it asks again, and has no more than it was given.
        if epoch < member.epoch, epoch == member.previousEpoch, let owned, owned.isSubset(of: member.assigned.set) { return }
        throw .fenced(.consumer, epoch: epoch, known: member.epoch)
    }

    /// A static member came back as another process: it has what its former self had.
    func replace(_ old: String, by id: String) -> ConsumerMember {
        let target = targets[old]
        let former = remove(old)!
        let member = ConsumerMember(id: id, from: former)
        put(member)
        desk.records.append(member.metadataRecord(self.id))
        desk.records.append(member.assignmentRecord(self.id))
        if let target { setTarget(target, of: id) }
        return member
    }

    // MARK: - What follows from it

    /// - Parameter owned: what it says it has; nil: as before.
    /// - Returns: the member as it is now.
    @discardableResult
    func settle(_ member: ConsumerMember, owned: PartitionSet?, _ image: ClusterImage, _ cause: String) -> ConsumerMember {
        let old = members[member.id]
        let wantsOther = old == nil || old!.topics != member.topics || old!.pattern != member.pattern
        if old?.saysTheSame(as: member) != true { desk.records.append(member.metadataRecord(id)) }
        put(member)
        if let pattern = member.pattern, wantsOther || patterns[pattern] == nil || lacksView(member) { desk.set(.patterns(group: id.exact), inMs: 1) }
        let haveTopicsChanged = lookAtTopics(in: image, again: wantsOther)
        if old == nil, topics(of: member).isEmpty, !haveTopicsChanged {
            // No assignment changes until its pattern is resolved. The group may be new.
            saveEpoch()
            saveAssignmentEpoch()
        } else if wantsOther {
            raiseEpoch(because: cause)
        } else if haveTopicsChanged {
            raiseEpoch(because: "the metadata of subscribed topics changed")
        }
        assignIfDue(image)
        let next = reconcile(member, owned, image, wantsOther: wantsOther)
        if old?.isWhere(next) != true { desk.records.append(next.assignmentRecord(id)) }
        put(next)
        if next.state == .unrevoked {
            if !desk.deadlines.isSet(.owing(group: id.exact, member: next.id.exact)), next.rebalanceTimeoutMs >= 0 {
                desk.set(.owing(group: id.exact, member: next.id.exact), inMs: next.rebalanceTimeoutMs)
            }
        } else if member.classic == nil {
            desk.deadlines.cancel(.owing(group: id.exact, member: next.id.exact))
        }
        return next
    }

    /// The next step towards what is meant for it: first it lets go, then it gets what others have let go of.
    private func reconcile(_ member: ConsumerMember, _ owned: PartitionSet?, _ image: ClusterImage, wantsOther: Bool) -> ConsumerMember {
        if member.state == .stable, member.epoch == assignmentEpoch, !wantsOther { return member }
        if member.state == .unrevoked, !wantsOther {
            // It has not said that it let go.
            guard let owned, owned.isDisjoint(with: member.revoking.set) else { return member }
        }
        let wanted = Set(topics(of: member).compactMap { image.topic(named: $0.text)?.id })
        let target = (targets[member.id] ?? PartitionSet()).filter(wanted.contains)
        var next = member
        next.assigned = HeldPartitions()
        // What it was told to let go of before, and has still.
        next.revoking = HeldPartitions()
        member.revoking.forEach { topic, partition, epoch in if owned?.contains(topic, partition) ?? true { next.revoking[topic, partition] = epoch } }
        member.assigned.forEach { topic, partition, epoch in
            if target.contains(topic, partition) {
                next.assigned[topic, partition] = epoch
            } else if owned?.contains(topic, partition) ?? true {
                next.revoking[topic, partition] = epoch
            }
        }
        if !next.revoking.isEmpty {
            next.state = .unrevoked
            return next
        }
        var isMissing = false
        for (topic, partitions) in target.sorted {
            for partition in partitions where next.assigned[topic, partition] == nil {
                if let owner = owner(of: topic, partition), owner != member.id.exact, !Canary.givesUnreleased.isChosen { isMissing = true } else { next.assigned[topic, partition] = assignmentEpoch }
            }
        }
        next.state = isMissing ? .unreleased : .stable
        if next.epoch != assignmentEpoch { (next.previousEpoch, next.epoch) = (member.epoch, assignmentEpoch) }
        return next
    }

    /// Whether what it waits for is still in others' hands.
    func waitsForOthers(_ member: ConsumerMember) -> Bool {
        (targets[member.id] ?? PartitionSet()).sorted.contains { topic, partitions in
            partitions.contains { member.assigned[topic, $0] == nil && (owner(of: topic, $0) ?? member.id.exact) != member.id.exact }
        }
    }

    // MARK: - Leaving

    func leave(_ request: ConsumerGroupHeartbeatRequest) throws(GroupRefusal) {
        guard let instance = request.instanceId else {
            guard members[request.memberId] != nil else { throw .unknownMember(request.memberId, of: id) }
            return drop(request.memberId, because: "left")
        }
        guard let known = instances[instance] else { throw GroupRefusal(.unknownMemberId, "Instance id \(instance) is unknown.") }
        guard known.exact == request.memberId.exact else {
            throw GroupRefusal(.fencedInstanceId, "Static member \(request.memberId) with instance id \(instance) was fenced by member \(known).")
        }
        guard request.memberEpoch == ConsumerMember.awayEpoch else { return drop(known, because: "left permanently") }
        // It will be back: its partitions wait for it until its session ends.
        var member = members[known]!
        (member.previousEpoch, member.epoch) = (member.epoch, ConsumerMember.awayEpoch)
        if member.state == .unrevoked { (member.revoking, member.state) = (HeldPartitions(), .stable) }
        desk.deadlines.cancel(.owing(group: id.exact, member: known.exact))
        desk.records.append(member.assignmentRecord(id))
        put(member)
    }

    /// - Parameter cause: what it did: "left".
    func drop(_ memberID: String, because cause: String) {
        guard let member = remove(memberID) else { return }
        raiseEpoch(because: "\(member.name) \(cause)")
    }

    // MARK: - Offsets

    /// Why it may not commit, or read what is committed.
    func refusal(of memberID: String, epoch: Int32, topic: TopicID? = nil, partition: Int32 = -1, version: Int16) -> ErrorCode? {
        if epoch < 0, members.isEmpty { return nil }
        guard let member = members[memberID] else { return .unknownMemberId }
        if let _ = member.classic { return epoch == member.epoch ? nil : .illegalGeneration }
        if version < 9 { return .unsupportedVersion }
        if epoch == member.epoch { return nil }
        // It was given this partition before, and has it still.
        if let topic, let given = member.assigned[topic, partition], given <= epoch, epoch < member.epoch { return nil }
        return .staleMemberEpoch
    }
}

extension ConsumerMember {
    /// For people: who it is.
    var name: String { "member \(instanceID.map { "\($0) (\(id))" } ?? id) of client \(clientID) at \(host.drop { $0 == "/" })" }
}

extension PartitionSet {
    var told: ConsumerGroupHeartbeatResponse.Assignment {
        var assignment = ConsumerGroupHeartbeatResponse.Assignment()
        assignment.topicPartitions = sorted.map { topic, partitions in
            var one = ConsumerGroupHeartbeatResponse.TopicPartitions()
            (one.topicId, one.partitions) = (topic, partitions)
            return one
        }
        return assignment
    }
}
