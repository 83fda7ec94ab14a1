import Coordinators
import Messages
import Metadata
import Vocabulary

extension ConsumerGroup {
    /// Handles every heartbeat except that of a leaving member.
    func heartbeat(
        _ request: ConsumerGroupHeartbeatRequest, _ caller: Caller, _ viewer: TopicViewer?,
        _ image: ClusterImage
    ) throws(GroupRefusal) -> ConsumerGroupHeartbeatResponse {
        let owned = request.topicPartitions.map { PartitionSet($0.map { ($0.topicId, $0.partitions) }) }
        let isJoining = request.memberEpoch == 0
        var member = try sender(of: request, owned)
        (member.clientID, member.host) = (caller.clientID, caller.host)
        if let instance = request.instanceId { member.instanceID = instance }
        if isJoining || request.rackId != nil { member.rackID = request.rackId }
        if request.rebalanceTimeoutMs >= 0 { member.rebalanceTimeoutMs = request.rebalanceTimeoutMs }
        if isJoining || request.serverAssignor != nil { member.assignor = request.serverAssignor }
        if isJoining { (member.topics, member.pattern) = ([], nil) }
        if let topics = request.subscribedTopicNames { member.topics = Set(topics.map(\.exact)).sorted() }
        if let pattern = request.subscribedTopicRegex {
            member.pattern = pattern.isEmpty ? nil : pattern.exact
        }
        member.classic = nil
        member.viewer = viewer
        let before = members[member.id]?.assigned.set ?? PartitionSet()
        let after = admit(member, owned: isJoining ? PartitionSet() : owned, image)
        restartSession(of: after)

        var response = ConsumerGroupHeartbeatResponse(memberId: after.id, memberEpoch: after.epoch)
        response.heartbeatIntervalMs = desk.heartbeatIntervalMs(
            of: id, isSettled: after.state == .stable && after.epoch == epoch)
        let isFull =
            request.rebalanceTimeoutMs >= 0
            && (request.subscribedTopicNames != nil || request.subscribedTopicRegex != nil) && owned != nil
        if isJoining || isFull || after.assigned.set != before {
            response.assignment = ConsumerGroupHeartbeatResponse.Assignment()
            response.assignment?.topicPartitions = after.assigned.set.sorted.map { .init($0) }
        }
        return response
    }

    private func sender(of request: ConsumerGroupHeartbeatRequest, _ owned: PartitionSet?)
        throws(GroupRefusal) -> ConsumerMember
    {
        let (id, epoch) = (request.memberId, request.memberEpoch)
        if epoch != 0 {
            let member = try members.existing(id, instance: request.instanceId)
            try members.checkEpoch(epoch, of: member) {
                epoch < member.epoch && owned?.isSubset(of: member.assigned.set) == true
            }
            return member
        }
        guard let instance = request.instanceId, let owner = members[instance: instance],
            owner.id.exact != id.exact
        else { return members[id] ?? ConsumerMember(id: id) }
        // A static member of the classic protocol stops without leaving.
        if owner.epoch == ConsumerMember.awayEpoch || owner.classic != nil { return replace(owner, by: id) }
        throw GroupRefusal(
            .unreleasedInstanceId,
            "Static member \(id) with instance id \(instance) cannot join the group "
                + "because the instance id is owned by \(owner.id) member.")
    }

    /// Stores a member's metadata, assigns partitions if that is due, and returns the reconciled member.
    /// - Parameter owned: the partitions that it reports. Nil: unchanged.
    func admit(_ member: ConsumerMember, owned: PartitionSet?, _ image: ClusterImage) -> ConsumerMember {
        let old = members[member.id]
        let resubscribes = old == nil || old!.topics != member.topics || old!.pattern != member.pattern
        let previousAssignor = old?.assignor == member.assignor ? nil : assignor
        if old?.hasSameMetadata(as: member) != true { write(member.metadataRecord) }
        members.annotate(member.id) { $0.viewer = member.viewer }
        if member.pattern != nil, resubscribes || topics.needsLookUp(member) {
            desk.set(.patterns(group: id.exact), inMs: 1)
        }
        let haveTopicsChanged = refreshTopicsHash(image, force: resubscribes)
        if old == nil, subscribedTopics(of: member).isEmpty, !haveTopicsChanged {
            // No assignment changes until its pattern is resolved. The group may be new.
            writeEpochs()
        } else if resubscribes {
            raiseEpoch(because: "\(member.name) \(old == nil ? "joined" : "changed its subscription")")
        } else if haveTopicsChanged {
            raiseEpoch(because: "the metadata of subscribed topics changed")
        } else if let previousAssignor, previousAssignor != assignor {
            raiseEpoch(because: "the assignor changed to \(assignor.rawValue)")
        }
        assignIfDue(image)
        let next = reconcile(member, owned, image, resubscribes: resubscribes)
        if old?.hasSameAssignment(as: next) != true { write(next.assignmentRecord) }
        if let timeoutMs = next.revocationTimeoutMs {
            let isNew = next.revoking.set.isDisjoint(with: member.revoking.set)
            if timeoutMs >= 0 { setRebalanceTimer(of: next, inMs: timeoutMs, restarts: isNew) }
        } else if member.classic == nil {
            setRebalanceTimer(of: next, inMs: nil)
        }
        return next
    }

    /// The next step: first the member revokes partitions, and then it gets those that others have released.
    private func reconcile(
        _ member: ConsumerMember, _ owned: PartitionSet?, _ image: ClusterImage, resubscribes: Bool
    ) -> ConsumerMember {
        if member.state == .stable, member.epoch == targetEpoch, !resubscribes { return member }
        if member.state == .unrevoked, !resubscribes {
            // Wait until it confirms the revocation.
            guard let owned, owned.isDisjoint(with: member.revoking.set) else { return member }
        }
        let wanted = Set(subscribedTopics(of: member).compactMap { image.topic(named: $0.text)?.id })
        let target = target(of: member).filter(wanted.contains)
        var next = member
        next.assigned = HeldPartitions()
        // Earlier revocations remain until they are confirmed.
        next.revoking = HeldPartitions()
        member.revoking.visit { topic, partition, epoch in
            if owned?.contains(topic, partition) ?? true { next.revoking[topic, partition] = epoch }
        }
        member.assigned.visit { topic, partition, epoch in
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
                if let owner = owner(of: topic, partition), owner != member.id.exact,
                    !Canary.givesUnreleased.isChosen
                {
                    isMissing = true
                } else {
                    next.assigned[topic, partition] = targetEpoch
                }
            }
        }
        next.state = isMissing ? .unreleased : .stable
        if next.epoch != targetEpoch { (next.previousEpoch, next.epoch) = (member.epoch, targetEpoch) }
        return next
    }

    /// Whether other members still own a part of its target.
    func waitsForOthers(_ member: ConsumerMember) -> Bool {
        target(of: member).sorted.contains { topic, partitions in
            partitions.contains {
                member.assigned[topic, $0] == nil
                    && (owner(of: topic, $0) ?? member.id.exact) != member.id.exact
            }
        }
    }

    func leave(_ request: ConsumerGroupHeartbeatRequest) throws(GroupRefusal) {
        var member = try members.existing(request.memberId, instance: request.instanceId)
        guard request.memberEpoch == ConsumerMember.awayEpoch else {
            return remove(member.id, because: request.instanceId == nil ? "left" : "left permanently")
        }
        // A static member that intends to return keeps its partitions until its session ends.
        (member.previousEpoch, member.epoch) = (member.epoch, ConsumerMember.awayEpoch)
        if member.state == .unrevoked { (member.revoking, member.state) = (HeldPartitions(), .stable) }
        setRebalanceTimer(of: member, inMs: nil)
        write(member.assignmentRecord)
    }
}
