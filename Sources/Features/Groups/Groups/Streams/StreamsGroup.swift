import Messages
import Metadata
import Vocabulary
import Wire

/// The members of a Kafka Streams application, whose tasks the broker assigns (KIP-1071).
final class StreamsGroup: AssignedGroup {
    static let type: GroupType = .streams

    let id: String
    let members: Membership<StreamsMember>
    let desk: GroupDesk
    private(set) var topology: StreamsTopology = StreamsTopology()
    private var storedEpoch: StreamsEpoch = StreamsEpoch()
    private let holders: TaskHolders

    private var cachedLayout: (layout: TaskLayout, offset: Offset)?
    private var cachedEndpoints:
        (directory: [StreamsGroupHeartbeatResponse.EndpointToPartitions], epoch: Int32) = ([], 0)
    private var creation: InternalTopicCreation = InternalTopicCreation()
    private let departed: DepartedProcesses
    private var assignsNotBefore: Instant?
    /// Holds until the group is empty.
    private var shutdown: StreamsStatus?

    init(_ id: String, _ desk: GroupDesk) {
        (self.id, self.desk, members) = (id, desk, Membership(.streams, id, desk, epoch: 1))
        (holders, departed) = (TaskHolders(members, desk), DepartedProcesses(desk))
        desk.metadataBytes += id.utf8.count + GroupDesk.groupBytes
        desk.topologyBytes += topology.byteCount
    }

    deinit {
        desk.metadataBytes -= id.utf8.count + GroupDesk.groupBytes
        desk.topologyBytes -= topology.byteCount
    }

    private var settings: StreamsSettings { desk.settings.streams.overridden(by: id, in: desk.image) }

    var layout: TaskLayout {
        let image = desk.image
        if let (layout, offset) = cachedLayout,
            offset == image.lastOffset || layout.topicsHash == image.hash(ofTopics: topology.topics)
        {
            cachedLayout?.offset = image.lastOffset
            return layout
        }
        let layout = TaskLayout(topology, image)
        cachedLayout = (layout, image.lastOffset)
        holders.topicsChanged()
        return layout
    }

    /// Why the application cannot run.
    var problems: [StreamsStatus] {
        var problem = layout.problem
        if problem?.code == .missingInternalTopics, let failure = creation.failure {
            problem?.detail += " " + failure
        }
        return [problem, shutdown].compactMap { $0 }
    }

    var stateName: String {
        if isEmpty { return "Empty" }
        if layout.problem != nil { return "NotReady" }
        if targetEpoch != epoch || storedEpoch.topicsHash != layout.topicsHash { return "Assigning" }
        let isStable = members.values.allSatisfy { $0.current.state == .stable && $0.epoch == targetEpoch }
        return isStable ? "Stable" : "Reconciling"
    }

    // MARK: - Records

    func apply(_ record: StreamsRecord) {
        switch record {
        case .epoch(let value?):
            members.apply(epoch: value.number)
            storedEpoch = value
        case .targetEpoch(let value?): members.apply(targetEpoch: value)
        case .topology(let value):
            let new = value ?? StreamsTopology()
            desk.topologyBytes += new.byteCount - topology.byteCount
            (topology, cachedLayout, creation) = (new, nil, InternalTopicCreation())
        case .metadata(let id, let value?): apply(to: id) { $0.metadata = value }
        case .target(let id, let value?): apply(to: id) { $0.target = value }
        case .current(let id, let value?): apply(to: id) { $0.current = value }
        case .metadata(let id, nil): apply(nil, as: id)
        case .target(let id, nil): if members[id] != nil { apply(to: id) { $0.target = TaskSet() } }
        case .current(let id, nil): if members[id] != nil { apply(to: id) { $0.current = .init() } }
        case .epoch(nil), .targetEpoch(nil): break
        }
    }

    func memberChanged(from old: StreamsMember?, to new: StreamsMember?) {
        holders.memberChanged(from: old, to: new)
    }

    func epochRecord(_ epoch: Int32) -> StreamsRecord {
        .epoch(.init(number: epoch, topicsHash: layout.topicsHash, standbyReplicas: settings.standbyReplicas))
    }

    func forget() { write(.targetEpoch(nil), .topology(nil), .epoch(nil)) }

    /// Call it before writing the change, because a crash can lose the last records of a large write.
    private func rebalance(because cause: String) {
        raiseEpoch(because: cause + ((layout.problem?.summary ?? layout.warning).map { "; " + $0 } ?? ""))
    }

    // MARK: - Membership

    func sessionTimeoutMs(of member: StreamsMember) -> Int32 { settings.sessionTimeoutMs }

    /// Stores a member's metadata, and assigns tasks if that is due.
    /// - Parameter newTopology: only for an empty group.
    func admit(_ member: StreamsMember, newTopology: StreamsTopology?) {
        if isEmpty {
            assignsNotBefore = desk.now.instant.adding(milliseconds: Int64(settings.initialDelayMs))
        }
        if let newTopology, newTopology != topology { write(.topology(newTopology)) }
        let old = members[member.id]?.metadata
        if old?.encoded(version: 0) != member.metadata.encoded(version: 0) {
            rebalance(because: "\(member.name) \(old == nil ? "joined" : "changed its metadata")")
            write(.metadata(member: member.id, member.metadata))
        } else if storedEpoch.topicsHash != layout.topicsHash {
            rebalance(because: "the topology's topics changed")
        } else if storedEpoch.standbyReplicas != settings.standbyReplicas {
            rebalance(because: "the number of standby replicas changed")
        }
        if targetEpoch != epoch, desk.now.instant >= assignsNotBefore ?? desk.now.instant { assign() }
        restartSession(of: member)
    }

    private func assign() {
        let all = members.sorted
        let eligible = all.filter { !isStale($0) }
        let tasks = TaskAssignor.assign(
            layout.subtopologies,
            to: departed.candidates(for: eligible),
            standbyReplicas: Int(storedEpoch.standbyReplicas))
        for (member, target) in Array(zip(eligible, tasks)) + all.filter(isStale).map({ ($0, TaskSet()) })
        where member.target != target {
            write(.target(member: member.id, target))
        }
        write(.targetEpoch(epoch))
        // An empty assignment does not delay the first real one.
        assignsNotBefore =
            layout.problem == nil
            ? desk.now.instant.adding(milliseconds: Int64(settings.assignmentIntervalMs)) : nil
    }

    private func isStale(_ member: StreamsMember) -> Bool { member.metadata.topologyEpoch < topology.epoch }

    /// Moves an admitted member one step towards its target.
    func reconcile(_ request: StreamsGroupHeartbeatRequest, owned: TaskSet?) -> StreamsGroupHeartbeatResponse
    {
        guard let member = members[request.memberId] else { invariantFailed("the member was not admitted") }
        var next = member.reconciled(to: targetEpoch, owned: owned) {
            holders.isFree($0, asActive: $1, for: member)
        }
        if next.epoch != member.current.epoch { next.previousEpoch = request.memberEpoch }
        if next != member.current {
            write(.current(member: member.id, next))
            setRebalanceTimer(of: member, inMs: members[member.id]?.revocationTimeoutMs)
        }

        var response = StreamsGroupHeartbeatResponse(
            memberId: member.id, memberEpoch: next.epoch,
            heartbeatIntervalMs: heartbeatIntervalMs(isSettled: next.state == .stable && next.epoch == epoch))
        // A client reports its tasks after every failed request, so the last condition repairs a lost response.
        if request.memberEpoch == 0 || next.assigned != member.current.assigned
            || next.assigned != owned ?? next.assigned
        {
            (response.activeTasks, response.standbyTasks, response.warmupTasks) = (
                next.assigned.active.lists(), next.assigned.standby.lists(), []
            )
        }
        if isStale(member) {
            // It was authorized for its own topics only.
            let stale = StreamsStatus(
                .staleTopology, "The member gets no tasks until it has topology epoch \(topology.epoch).")
            response.status = [stale, shutdown].compactMap { $0?.encoded }
            return response
        }
        response.status = problems.map(\.encoded)
        if targetEpoch != epoch, next.assigned.isEmpty, let assignsNotBefore {
            // Nothing changes until then, and the Java client logs a warning for each response with a status.
            let waitMs = Int32(clamping: assignsNotBefore.milliseconds(since: desk.now.instant) + 5)
            response.heartbeatIntervalMs = max(
                response.heartbeatIntervalMs, min(waitMs, settings.heartbeatIntervalMs))
            response.status?.append(
                StreamsStatus(
                    .assignmentDelayed, "The group is waiting for more members before it assigns tasks."
                ).encoded)
        }
        response.endpointInformationEpoch = holders.endpointsEpoch
        if request.endpointInformationEpoch != holders.endpointsEpoch {
            if cachedEndpoints.epoch != holders.endpointsEpoch {
                cachedEndpoints = (
                    QueryEndpoint.directory(of: members.sorted, topology, layout), holders.endpointsEpoch
                )
            }
            response.partitionsByUserEndpoint = cachedEndpoints.directory
        }
        return response
    }

    private func heartbeatIntervalMs(isSettled: Bool) -> Int32 {
        // The Java client gives up on missing source topics after two intervals, and logs each status.
        if layout.problem?.code == .missingSourceTopics || creation.failure != nil {
            return settings.heartbeatIntervalMs
        }
        return desk.image.number(GroupProperties.streamsHeartbeatIntervalMs, ofGroup: id)
            ?? desk.adaptiveIntervalMs(atMost: settings.heartbeatIntervalMs, isSettled: isSettled)
    }

    func requestShutdown(by member: StreamsMember) {
        if shutdown != nil || isEmpty { return }
        shutdown = StreamsStatus(
            .shutdownApplication, "All instances must stop, at the request of \(member.name).")
        desk.note(id, epoch, "\(member.name) requested the shutdown of the application")
    }

    func remove(_ memberID: String, because cause: String) {
        guard let member = members[memberID] else { return }
        departed.remember(member, layout)
        rebalance(because: "\(member.name) \(cause)")
        erase(member)
        if isEmpty { (shutdown, cachedEndpoints) = (nil, ([], 0)) }
    }

    // MARK: - Internal topics

    /// Only a member that knows the group's topology may start an attempt.
    func beginTopicCreation(for member: StreamsMember, mayCreate: (String) -> Bool) -> CreateTopicsRequest? {
        isStale(member)
            ? nil : creation.begin(layout.missingTopics, at: desk.now.instant, mayCreate: mayCreate)
    }

    func endTopicCreation(with response: CreateTopicsResponse) {
        creation.end(with: response, at: desk.now.instant)
    }

    // MARK: - Offsets

    func reads(_ topic: String) -> Bool { !isEmpty && topology.reader(of: topic) != nil }

    /// Also while the group is not ready, so that its lag shows that it is stalled.
    func assignedTopics(in image: ClusterImage) -> Set<ExactText> {
        isEmpty ? [] : Set(topology.subtopologies.flatMap(\.inputs).map(\.exact))
    }

    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck {
        let (id, epoch) = (request.memberId, request.generationIdOrMemberEpoch)
        let activeSince = members[id]?.current.activeSince
        return { [self] topic, _, partition in
            let task = topology.reader(of: topic).map { TaskID(subtopology: $0.id, partition: partition) }
            let since = task.flatMap { activeSince?[$0] }
            let error = members.offsetError(from: id, epoch: epoch, version: version) { _ in since }
            // Unlike Kafka, refuse a commit for another member's task even in the current epoch.
            if error == nil, since == nil, let task, holders.hasActiveOwner(task) { return .staleMemberEpoch }
            return error
        }
    }

    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode? {
        members.offsetError(from: member, epoch: epoch, version: version)
    }
}
