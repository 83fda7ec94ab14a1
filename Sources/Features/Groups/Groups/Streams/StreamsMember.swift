import Coordinators
import Messages
import Vocabulary

/// One thread of a Streams application.
struct StreamsMember: GroupMember {
    /// Its progress towards its target.
    struct Assignment: Equatable {
        /// The stored values are Kafka's.
        enum State: Int8 { case stable = 1, revoking, awaitingRelease }

        var epoch: Int32 = 0
        var previousEpoch: Int32 = 0
        var state: State = .stable
        var assigned: TaskSet = TaskSet()
        var revoking: TaskSet = TaskSet()
        /// The epoch in which it got each active task, including those that it is revoking (KIP-1251).
        var activeSince: [TaskID: Int32] = [:]

        var held: TaskSet { assigned.union(revoking) }
    }

    let id: String
    var metadata: StreamsGroupMemberMetadataValue = StreamsGroupMemberMetadataValue()
    var current: Assignment = Assignment()
    var target: TaskSet = TaskSet()

    init(id: String) { self.id = id }

    var instanceID: String? { nil }
    var epoch: Int32 { current.epoch }
    var previousEpoch: Int32 { current.previousEpoch }
    var revocationTimeoutMs: Int32? { current.state == .revoking ? metadata.rebalanceTimeoutMs : nil }

    var name: String {
        "member \(id) of client \(metadata.clientId) at \(metadata.clientHost.drop { $0 == "/" })"
    }

    var byteCount: Int {
        GroupDesk.groupBytes + id.utf8.count + metadata.size(version: 0) + 32 * metadata.clientTags.count
    }

    /// Fields that a later heartbeat omits are unchanged.
    mutating func update(from request: StreamsGroupHeartbeatRequest, _ caller: Caller) {
        if let topology = request.topology {
            metadata = StreamsGroupMemberMetadataValue()
            metadata.topologyEpoch = topology.epoch
            (metadata.instanceId, metadata.rackId) = (nil, nil)
        }
        (metadata.clientId, metadata.clientHost) = (caller.clientID, caller.host)
        if let rack = request.rackId { metadata.rackId = rack }
        if let process = request.processId { metadata.processId = process }
        if request.rebalanceTimeoutMs >= 0 { metadata.rebalanceTimeoutMs = request.rebalanceTimeoutMs }
        if let sent = request.userEndpoint {
            metadata.userEndpoint = StreamsGroupMemberMetadataValue.Endpoint(host: sent.host, port: sent.port)
        }
        guard let tags = request.clientTags else { return }
        metadata.clientTags = tags.map { .init(key: $0.key, value: $0.value) }
    }

    func holds(_ owned: TaskSet) -> Bool {
        let held = current.held
        return owned.active.isSubset(of: held.active) && owned.standby.isSubset(of: held.all)
    }

    /// The next step: first the member revokes tasks, and then it gets those that others have released.
    /// - Parameter owned: the tasks that it reports. Nil: unchanged.
    func reconciled(
        to targetEpoch: Int32, owned: TaskSet?, isFree: (TaskID, _ asActive: Bool) -> Bool
    ) -> Assignment {
        if current.state == .stable, current.epoch == targetEpoch { return current }
        /// All or none: a member that reports one of them may be about to start the others.
        func stillOwned(_ tasks: TaskSet) -> TaskSet {
            owned?.all.isDisjoint(with: tasks.all) == true ? TaskSet() : tasks
        }
        guard stillOwned(current.revoking).isEmpty else { return current }

        var next = current
        next.assigned.active.formIntersection(target.active)
        // A standby that is to become active keeps its state current until then.
        next.assigned.standby.formIntersection(target.all)
        next.revoking = stillOwned(
            TaskSet(
                active: current.assigned.active.subtracting(next.assigned.active),
                standby: current.assigned.standby.subtracting(next.assigned.standby)))
        let active = next.held.active
        next.activeSince = current.activeSince.filter { active.contains($0.key) }
        guard next.revoking.isEmpty else {
            next.state = .revoking
            return next
        }

        for task in target.active.subtracting(active) where isFree(task, true) {
            next.assigned.standby.remove(task)
            next.assigned.active.insert(task)
            next.activeSince[task] = targetEpoch
        }
        next.assigned.standby.formUnion(target.standby.filter { isFree($0, false) })
        next.state = next.assigned == target ? .stable : .awaitingRelease
        next.epoch = targetEpoch
        return next
    }
}
