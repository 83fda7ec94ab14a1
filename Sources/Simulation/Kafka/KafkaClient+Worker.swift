import Messages
import Metadata
import Vocabulary

/// A client as a member of a group.
struct WorkerState {
    var lives = 0
    /// One name for each life; where the broker shares the partitions out it is the member's id.
    var member = ""
    /// What a classic coordinator calls it.
    var id = ""
    /// Set: it keeps its partitions while it restarts.
    var instance: String?
    /// Or generation; 0: it is no member yet.
    var epoch: Int32 = 0
    /// Where it reads on; nil: the group's offset is to be asked for.
    var positions: [Int32: Int64?] = [:]
    var coordinator: HostID?
    var nextHeartbeat = Instant(nanoseconds: 0)
    /// It is to tell what it has.
    var hasNews = false
    /// An answer may have been lost, and with it partitions that it was given: it says all of itself, and is told all.
    var isUnsure = false
    var thread: StreamsThread = StreamsThread()
}

/// It reads, writes and commits; dies and comes back; leaves, and joins again. The broker shares the partitions out (KIP-848), or in
/// some runs the members do.
extension KafkaClient {
    static let group = "workers"
    /// Nobody deletes it.
    static let work = "work"
    static let partitions: Int32 = 4

    func doWork() {
        if worker!.member.isEmpty { beginLife() }
        let isCalm = isSteady
        if !isCalm, world.workload.once(in: 300) { beginLife() }
        guard let coordinator = worker!.coordinator else { return findCoordinator() }
        guard isConnected(to: coordinator) else {
            // It may be gone for good.
            if world.workload.once(in: 20) { worker!.coordinator = nil }
            return
        }
        if !isCalm, worker!.epoch > 0, world.workload.once(in: 300) { return options.isClassic ? leaveClassic(coordinator) : leave(coordinator) }
        if options.isClassic {
            if worker!.epoch == 0 || world.now >= worker!.nextHeartbeat { return takePart(coordinator) }
        } else if world.now >= worker!.nextHeartbeat || worker!.hasNews {
            return heartbeat(coordinator)
        }
        guard let topic = workload.topics[Self.work] else { return makeTopic(Self.work, partitions: Self.partitions) }
        if !isCalm, world.workload.once(in: 4) { return produceWork(topic) }
        guard let partition = worker!.positions.keys.sorted().randomElement(using: &world.workload) else { return }
        guard let position = worker!.positions[partition]! else { return askForOffset(partition, coordinator) }
        if world.workload.once(in: 3), position > 0 { return commit(partition, position, topic, coordinator) }
        read(partition, from: position, topic)
    }

    /// As another process.
    func beginLife() {
        let lives = worker!.lives + 1
        // Its place is taken at once by what comes after it, and it is dead.
        if options.isClassic, worker!.instance != nil { workload.group.keeps([], worker!.member) }
        worker = WorkerState(lives: lives, member: "worker-\(number)-\(lives)", instance: number % 2 == 0 && !options.isStreams ? "instance-\(number)" : nil)
        world.note(place, "joins as", text: worker!.member)
    }

    private func findCoordinator() {
        guard isConnected(to: home) else { return }
        let request = FindCoordinatorRequest(coordinatorKeys: [Self.group])
        ask(request, version: 4, at: home) { reply in
            guard let found = reply.coordinators.first, found.errorCode == 0 else {
                return self.world.note(self.place, "finds no coordinator", text: "\(reply.coordinators.first?.errorCode ?? -1)")
            }
            self.worker!.coordinator = self.way(to: .broker(Int(found.nodeId)))
        }
    }

    func makeTopic(_ name: String, partitions: Int32) {
        guard isConnected(to: home) else { return }
        if world.workload.once(in: 2) { return askMetadata(at: home) }
        ask(creation(of: name, partitions: partitions), version: 7, at: home) { _ in }
    }

    // MARK: - Membership

    private func heartbeat(_ coordinator: HostID) {
        let (member, asked) = (worker!.member, world.now)
        var request = ConsumerGroupHeartbeatRequest(
            groupId: Self.group, memberId: member, memberEpoch: worker!.epoch, instanceId: worker!.instance)
        if worker!.epoch == 0 {
            (request.rebalanceTimeoutMs, request.subscribedTopicNames, request.topicPartitions) = (60_000, [Self.work], [])
            worker!.positions = [:]
            workload.group.keeps([], member)
        } else if worker!.hasNews || worker!.isUnsure {
            if worker!.isUnsure { (request.rebalanceTimeoutMs, request.subscribedTopicNames) = (60_000, [Self.work]) }
            request.topicPartitions = owned()
            workload.group.keeps(Set(worker!.positions.keys), member)
        }
        (worker!.hasNews, worker!.isUnsure) = (false, false)
        worker!.nextHeartbeat = world.now.adding(milliseconds: 500)
        sendHeartbeat(request, to: coordinator) { answer in
            guard self.worker!.member == member else { return }
            switch ErrorCode(rawValue: answer.errorCode) {
            case .some(.none): self.told(answer, askedAt: asked, by: coordinator)
            // Its former self died without a word, and may be there still for all that is known.
            case .unreleasedInstanceId: self.worker!.nextHeartbeat = self.world.now.adding(milliseconds: 500)
            case .fencedMemberEpoch, .unknownMemberId, .groupIdNotFound, .fencedInstanceId:
                self.workload.group.keeps([], member)
                (self.worker!.epoch, self.worker!.positions, self.worker!.nextHeartbeat) = (0, [:], self.world.now)
            default:
                self.world.note(self.place, "error:", text: "\(ErrorCode(rawValue: answer.errorCode).map { "\($0)" } ?? "\(answer.errorCode)")")
                (self.worker!.coordinator, self.worker!.isUnsure) = (nil, true)
            }
        }
    }

    private func sendHeartbeat(_ request: ConsumerGroupHeartbeatRequest, to coordinator: HostID, then: @escaping (ConsumerGroupHeartbeatResponse) -> Void) {
        guard options.isStreams else { return ask(request, version: 1, at: coordinator) { then($0) } }
        let streams = worker!.thread.request(
            for: request, active: worker!.positions.keys.sorted(), process: number / 2, replicas: min(options.replicas, servers.count))
        ask(streams, version: 0, at: coordinator) { response in
            if self.worker!.member == request.memberId { then(self.worker!.thread.receive(response)) }
        }
    }

    private func owned() -> [ConsumerGroupHeartbeatRequest.TopicPartitions] {
        guard !worker!.positions.isEmpty, let topic = workload.topics[Self.work] else { return [] }
        let one = ConsumerGroupHeartbeatRequest.TopicPartitions(
            topicId: topic.id, partitions: worker!.positions.keys.sorted())
        return [one]
    }

    private func told(_ answer: ConsumerGroupHeartbeatResponse, askedAt: Instant, by coordinator: HostID) {
        worker!.epoch = answer.memberEpoch
        // One that was deposed, and does not know, may keep its members content for as long as it likes.
        if isCoordinator(coordinator) { workload.group.heard(of: worker!.member, at: askedAt) }
        guard let assignment = answer.assignment else { return }
        let given = Set(assignment.topicPartitions.flatMap(\.partitions))
        world.note(place, "assigned", text: "\(given.sorted()) in epoch \(answer.memberEpoch)")
        workload.hold(
            GroupLedger.rule, client: number,
            workload.group.given(given.subtracting(worker!.positions.keys).sorted(), to: worker!.member, askedAt: askedAt, now: world.now))
        worker!.positions = worker!.positions.filter { given.contains($0.key) }
        for partition in given where worker!.positions[partition] == nil { worker!.positions.updateValue(nil, forKey: partition) }
        worker!.hasNews = true
    }

    func isCoordinator(_ server: HostID) -> Bool { workload.isCoordinator?(server) ?? true }

    private func leave(_ coordinator: HostID) {
        var request = ConsumerGroupHeartbeatRequest()
        // A static member is back soon.
        (request.groupId, request.memberId, request.memberEpoch) = (Self.group, worker!.member, worker!.instance == nil ? -1 : -2)
        request.instanceId = worker!.instance
        workload.group.keeps([], worker!.member)
        beginLife()
        worker!.coordinator = coordinator
        sendHeartbeat(request, to: coordinator) { _ in }
    }

    // MARK: - Work

    private func produceWork(_ topic: KafkaWorkload.KnownTopic) {
        let index = Int.random(in: 0..<topic.leaders.count, using: &world.workload)
        guard let leader = topic.leaders[index].map(way), isConnected(to: leader) else { return _ = lookAround() }
        let target = Target(name: Self.work, place: .init(topic: topic.id, partition: Int32(index)), leader: leader)
        produce(to: target)
    }

    private func askForOffset(_ partition: Int32, _ coordinator: HostID) {
        let member = worker!.member
        var request = OffsetFetchRequest(group: Self.group, topic: Self.work, partitions: [partition])
        if !options.isClassic { (request.groups[0].memberId, request.groups[0].memberEpoch) = (member, worker!.epoch) }
        ask(request, version: 9, at: coordinator) { reply in
            guard self.worker!.member == member, self.worker!.positions[partition] != nil, let found = reply.groups.first, found.errorCode == 0,
                let offset = found.topics.first?.partitions.first, offset.errorCode == 0
            else { return }
            self.worker!.positions.updateValue(max(0, offset.committedOffset), forKey: partition)
        }
    }

    private func read(_ partition: Int32, from position: Int64, _ topic: KafkaWorkload.KnownTopic) {
        let member = worker!.member
        guard Int(partition) < topic.leaders.count, let leader = topic.leaders[Int(partition)].map(way), isConnected(to: leader) else {
            return _ = lookAround()
        }
        fetch(.init(topic: topic.id, partition: partition), from: position, at: leader) { end in
            guard let end, self.worker!.member == member, self.worker!.positions[partition] == .some(position) else { return }
            self.workload.hold(GroupLedger.rule, client: self.number, self.workload.group.read(partition, position..<max(position, end)))
            self.worker!.positions.updateValue(max(position, end), forKey: partition)
        }
    }

    private func commit(_ partition: Int32, _ offset: Int64, _ topic: KafkaWorkload.KnownTopic, _ coordinator: HostID) {
        var request = OffsetCommitRequest(group: Self.group, topic: Self.work, partition: partition, offset: offset)
        // Some applications list a partition once for each record.
        if offset % 4 == 1 { request.topics[0].partitions.insert(.init(partitionIndex: partition, committedOffset: -2), at: 0) }
        request.generationIdOrMemberEpoch = worker!.epoch
        (request.memberId, request.groupInstanceId) = options.isClassic ? (worker!.id, worker!.instance) : (worker!.member, nil)
        ask(request, version: 9, at: coordinator) { reply in
            if reply.topics.first?.partitions.first?.errorCode == 0 { self.workload.group.committed(partition, offset) }
        }
    }

    // MARK: - At the end

    /// What is committed is what was said to be, or more.
    func auditOffsets() {
        guard let coordinator = worker!.coordinator else { return findCoordinator() }
        guard isConnected(to: coordinator) else { return }
        let known = workload.group.committed
        ask(OffsetFetchRequest(group: Self.group), version: 9, at: coordinator) { reply in
            guard let found = reply.groups.first, found.errorCode == 0 else { return self.worker!.coordinator = nil }
            let offsets = Dictionary((found.topics.first?.partitions ?? []).map { ($0.partitionIndex, $0.committedOffset) }) { first, _ in first }
            for (partition, offset) in known.sorted(by: { $0.key < $1.key }) where offsets[partition] ?? 0 < offset {
                self.workload.hold(
                    "committed offsets are never lost", client: self.number, "partition \(partition) is at \(offsets[partition] ?? -1), and \(offset) was acknowledged")
            }
            self.audits.removeFirst()
        }
    }
}
