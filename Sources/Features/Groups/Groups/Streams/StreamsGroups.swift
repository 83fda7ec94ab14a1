package import Coordinators
package import Messages
import Vocabulary

/// Validates the requests for the streams groups of one `GroupShard`.
package final class StreamsGroups {
    private static let memberBytesMax: Int = 16 << 10

    private let desk: GroupDesk
    private let table: GroupTable

    init(_ desk: GroupDesk, _ table: GroupTable) { (self.desk, self.table) = (desk, table) }

    /// - Parameter mayCreate: whether the sender may create a topic.
    /// - Returns: also a request to send on the member's behalf. Pass its response to `topicCreationEnded`.
    package func heartbeat(
        _ request: StreamsGroupHeartbeatRequest, _ caller: Caller, mayCreate: (String) -> Bool
    )
        -> (response: StreamsGroupHeartbeatResponse, creation: CreateTopicsRequest?)
    {
        var response = StreamsGroupHeartbeatResponse()
        do throws(GroupRefusal) {
            try Self.check(request)
            let group = try group(for: request)
            let known = group?.members[request.memberId]
            var member = known ?? StreamsMember(id: request.memberId)
            member.update(from: request, caller)
            // A thread that has failed may have lost its membership already.
            if request.memberEpoch < 0, request.shutdownApplication { group?.requestShutdown(by: member) }
            if known == nil, request.memberEpoch != 0 {
                throw .unknownMember(request.memberId, of: request.groupId)
            }
            if request.memberEpoch < 0 {
                group?.remove(member.id, because: "left")
                (response.memberId, response.memberEpoch) = (member.id, request.memberEpoch)
                return (response, nil)
            }
            let owned = request.activeTasks.map { TaskSet($0, request.standbyTasks ?? []) }
            try group?.members.checkEpoch(request.memberEpoch, of: member) {
                owned.map(member.holds) ?? false
            }
            let topology = try newTopology(in: request, for: group)
            try checkLimits(member, topology, of: request.groupId, group)

            if group == nil { table.remove(request.groupId) }
            let joined = group ?? table.make(request.groupId, as: StreamsGroup.self)
            joined.admit(member, newTopology: topology)
            if request.shutdownApplication { joined.requestShutdown(by: member) }
            let creation = joined.beginTopicCreation(for: member, mayCreate: mayCreate)
            return (joined.reconcile(request, owned: owned), creation)
        } catch {
            (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            return (response, nil)
        }
    }

    package func topicCreationEnded(for id: String, with response: CreateTopicsResponse) {
        table[id, as: StreamsGroup.self]?.endTopicCreation(with: response)
    }

    package func describe(_ id: String, forOperator: Bool) -> StreamsGroupDescribeResponse.DescribedGroup {
        do throws(GroupRefusal) {
            return try table.existing(id, as: StreamsGroup.self).described(
                history: forOperator ? desk.history[id] ?? [] : nil)
        } catch {
            return StreamsGroupDescribeResponse.DescribedGroup(
                errorCode: error.code.rawValue, errorMessage: error.message, groupId: id)
        }
    }

    private static func check(_ request: StreamsGroupHeartbeatRequest) throws(GroupRefusal) {
        let lists = [request.activeTasks, request.standbyTasks, request.warmupTasks].compactMap { $0 }
        let joins = request.memberEpoch == 0
        let rules: [(holds: Bool, message: String)] = [
            (1...255 ~= request.memberId.utf8.count, "MemberId must have 1 to 255 bytes."),
            (request.rackId != "", "RackId must not be empty."),
            (request.instanceId == nil, "Streams groups have no static members. Unset group.instance.id."),
            (request.memberEpoch >= -1, "MemberEpoch must be at least -1."),
            (joins == (request.topology != nil), "A member sends its topology when it joins, and only then."),
            (!joins || request.rebalanceTimeoutMs >= 0, "A joining member must send RebalanceTimeoutMs."),
            (
                lists.count == 3 || lists.isEmpty && !joins,
                "Active, standby and warm-up tasks must be reported together."
            ),
            (!joins || lists.allSatisfy(\.isEmpty), "A joining member must own no tasks."),
            (request.warmupTasks?.isEmpty ?? true, "The broker assigns no warm-up tasks."),
            (
                lists.joined().reduce(0) { $0 + $1.partitions.count } <= TaskLayout.tasksMax,
                "The member reports too many tasks."
            ),
            (
                lists.joined().allSatisfy { $0.subtopologyId.utf8.count <= StreamsTopology.idBytesMax },
                "A subtopology id is too long."
            ),
        ]
        for rule in rules { try GroupRefusal.require(rule.holds, rule.message) }
    }

    /// Nil if the request creates the group.
    private func group(for request: StreamsGroupHeartbeatRequest) throws(GroupRefusal) -> StreamsGroup? {
        let id = request.groupId
        guard request.memberEpoch == 0, table[id]?.type != .streams else {
            return try table.existing(id, as: StreamsGroup.self)
        }
        guard let other = table[id], !table.isAvailable(id) else { return nil }
        let remedy = other.storesOffsets ? "Stop its members and wait until it is empty" : "Delete it"
        throw GroupRefusal(
            .groupIdNotFound,
            "Group \(id) is a \(other.type.rawValue) group. \(remedy), or use another application.id.")
    }

    /// The topology that the group adopts. Only an empty group can change it.
    private func newTopology(in request: StreamsGroupHeartbeatRequest, for group: StreamsGroup?)
        throws(GroupRefusal) -> StreamsTopology?
    {
        guard let sent = request.topology else { return nil }
        let topology = try StreamsTopology(validating: sent)
        guard let group, !group.isEmpty else { return topology }
        try GroupRefusal.require(
            topology.epoch < group.topology.epoch || topology == group.topology,
            "The members of group \(group.id) run a different topology. Stop them, and wait until the group is empty."
        )
        return nil
    }

    private func checkLimits(
        _ member: StreamsMember, _ topology: StreamsTopology?, of id: String, _ group: StreamsGroup?
    ) throws(GroupRefusal) {
        let known = group?.members[member.id]
        try group?.members.checkCapacity(for: member.id, sizeMax: desk.settings.streams.sizeMax)
        try GroupRefusal.require(
            member.byteCount <= Self.memberBytesMax,
            "The member's ids and tags exceed \(Self.memberBytesMax) bytes.")
        var added = member.byteCount - (known?.byteCount ?? 0)
        let topologyBytes = topology.map { $0.byteCount - (group?.topology.byteCount ?? 0) } ?? 0
        if group == nil { added += id.utf8.count + GroupDesk.groupBytes }
        if let error = desk.refusal(toAdd: added, topologyBytes: topologyBytes, isNewGroup: group == nil) {
            throw GroupRefusal(
                error,
                "The coordinator has reached its memory limit for members or topologies. Delete unused groups."
            )
        }
    }
}
