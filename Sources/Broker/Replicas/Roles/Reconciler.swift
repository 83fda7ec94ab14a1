import BrokerRuntime
import CommitLog
import HashTreeCollections
package import Metadata
import Partitions
package import Vocabulary

/// Makes the local replicas match the committed metadata, topic by topic.
///
/// It compares states and does not replay changes, so it can stop anywhere and start again. A topic that is
/// deleted while its logs are being created simply changes direction.
package final class Reconciler: LoopService {
    private enum Progress {
        /// The slice has ended.
        case interrupted
        /// The topic is queued again when its directory operations have ended.
        case waiting
        case done
    }

    /// The partitions that one slice creates or deletes.
    static let stepsPerSlice: Int = 64
    /// Most topics need no step.
    private static let topicsPerSlice: Int = 1024
    private static let unknownDirectories: [UUID128] = [
        ReplicaDirectory.emptied, ReplicaDirectory.lost, ReplicaDirectory.unassigned,
    ]

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let roles: ReplicaRoles
    private let leaderChanges: LeaderChanges
    private let provisioner: LogProvisioner
    private let deferred: DeferredLogs
    private let mover: LogMover
    private let losses: LostReplicas

    package init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient, roles: ReplicaRoles,
        leaderChanges: LeaderChanges, provisioner: LogProvisioner, deferred: DeferredLogs, mover: LogMover,
        losses: LostReplicas
    ) {
        self.loop = loop
        self.topics = topics
        self.controller = controller
        self.roles = roles
        self.leaderChanges = leaderChanges
        self.provisioner = provisioner
        self.deferred = deferred
        self.mover = mover
        self.losses = losses
    }

    // MARK: - Queueing

    /// Queues the topics that the records affect.
    package func noteChanges(_ records: [MetadataRecord]) {
        // Consecutive changes of one topic are queued together.
        var run: (topic: TopicID, partitions: [Int32]) = (.zero, [])
        func endRun() {
            if run.partitions.isEmpty { return }
            if topics[run.topic] == nil { topics.markChanged(run.topic) }
            topics.markChanged(run.topic, partitions: run.partitions)
            run.partitions = []
        }
        defer { endRun() }
        for record in records {
            if case .partitionChanged(let key, _) = record {
                if key.topic != run.topic { endRun() }
                run.topic = key.topic
                run.partitions.append(key.partition)
                continue
            }
            endRun()
            switch record {
            case .partitionCreated(let key, _): topics.markChanged(key.topic)
            case .remote(.defaultBackup(let id, _)): topics.markChanged(id)
            case .topicCreated(let id, let name, _):
                topics.markChanged(id)
                loop.log(.info, "Created a topic.", [("topic", name), ("topic.id", id.description)])
            case .topicDeleted(let id):
                topics.markChanged(id)
                loop.log(
                    .info, "Deleted a topic.",
                    [("topic", topics[id]?.name ?? ""), ("topic.id", id.description)])
            case .configSet(let resource, _, _), .configRemoved(let resource, _):
                if resource.kind == .topic, let id = loop.image.topicIDs[resource.name] {
                    topics.markChanged(id)
                }
            default: break
            }
        }
    }

    /// The broker's configuration provides the topics' defaults.
    package func noteDefaultsChanged() { for id in topics.all.keys.sorted() { topics.markChanged(id) } }

    package var nextWake: Instant? { topics.hasChanges ? loop.now : nil }

    package func noteSnapshot() {
        // Deleted topics go first, because new ones may have their names.
        for id in topics.all.keys.sorted() where loop.image.topics[id] == nil { topics.markChanged(id) }
        for id in loop.image.topics.keys.sorted() { topics.markChanged(id) }
    }

    // MARK: - Reconciling

    package func advance() {
        defer { provisioner.start() }
        var steps = Self.stepsPerSlice
        for _ in 0..<Self.topicsPerSlice {
            guard steps > 0, let (id, partitions) = topics.takeNextChanged() else { return }
            let progress =
                loop.image.topics[id].map { reconcile($0, partitions, &steps) } ?? delete(id, &steps)
            if progress == .interrupted { return }
            topics.dequeueChanged()
            if progress == .done { controller.topicReconciled(id) }
        }
    }

    private func reconcile(_ state: TopicState, _ changed: [Int32]?, _ steps: inout Int) -> Progress {
        let config = loop.configs.config(of: state.name, in: loop.image)
        let topic = topics.topic(state.id, named: state.name, config: config)
        if topic.config != config {
            steps -= 1
            topics.configure(topic, with: config)
            for case let partition? in topic.partitions { roles.apply(config, to: partition) }
        }
        var assigned: [DirectoryAssignment] = []
        let states = loop.image.partitions.states(of: topic.id)
        for index in changed ?? Array(0..<Int32(topic.partitions.count))
        where Int(index) < min(topic.partitions.count, states.count) {
            if let partition = topic.partitions[Int(index)] {
                reconcile(partition, of: topic, with: states[Int(index)], &assigned)
            } else if topic.beingMade[index] == nil {
                create(index, of: topic, &assigned)
            }
        }
        while topic.partitions.count < Int(state.partitionCount), steps > 0 {
            steps -= 1
            topic.partitions.append(nil)
            create(Int32(topic.partitions.count - 1), of: topic, &assigned)
        }
        if !assigned.isEmpty { controller.assign(assigned) }
        while steps > 0, let index = deferred.nextToRetry(of: topic) {
            steps -= 1
            guard
                let directory = topic.partitions[Int(index)].flatMap({ loop.directories.index(of: $0.disk) })
            else {
                invariantFailed("\(topic.name)-\(index) is not hosted on this broker")
            }
            provisioner.createLog(
                index, of: topic, in: directory, recovery: deferred.remove(index, of: topic.id))
        }
        if topic.partitions.count < Int(state.partitionCount) || deferred.nextToRetry(of: topic) != nil {
            return .interrupted
        }
        if topic.ordersLeft > 0 { return .waiting }
        topics.publish([topic])
        return .done
    }

    private func reconcile(
        _ partition: Partition, of topic: RunningTopic, with state: PartitionState,
        _ assigned: inout [DirectoryAssignment]
    ) {
        let (own, index) = (loop.nodeID, partition.id.partition)
        guard state.replicas.contains(own) else {
            if mover.isReplacing(partition) {
                mover.afterReplacement { [topics] in topics.markChanged(topic.id, partition: index) }
            } else if !roles.delays(state, of: partition) {
                removeReassigned(partition, of: topic, state)
            }
            return
        }
        roles.assign(state, to: partition)
        // A re-created replica may report its directory once the partition has a leader.
        if state.directory(on: own).map(Self.unknownDirectories.contains) == true, state.leader != .none,
            partition.offlineReason == nil
        {
            assigned.append(DirectoryAssignment(partition))
        }
        if state.leader != .none, !state.isr.contains(own), losses.takeCorrupt(partition.key) {
            recreate(partition, of: topic)
        }
        // It waited for its volume as the only copy, which it no longer is.
        if state.leader != .none, !state.isr.contains(own), partition.offlineReason != nil,
            !state.hasSoleCopy(on: own), topic.beingMade[index] == nil,
            let directory = loop.directories.choose(for: state.directory(on: own), isElsewhereToo: true),
            losses.takeWithoutDirectory(partition.key)
        {
            let id = loop.directories[directory].disk.directoryID
            assigned.append(DirectoryAssignment(partition: partition.key, directory: id))
            provisioner.createLog(index, of: topic, in: directory)
        }
        // An unclean election has given up the only replica's directory.
        if state.leader == own, state.directories == [ReplicaDirectory.unassigned], state.leaderEpoch > 0,
            partition.offlineReason != nil, topic.beingMade[index] == nil,
            loop.directories.choose(for: nil) != nil,
            losses.takeWithoutDirectory(partition.key) || partition.disk.standing == .offline
        {
            create(index, of: topic, &assigned)
        }
    }

    // MARK: - Creating

    /// Does nothing unless this broker has a replica of the partition.
    private func create(_ index: Int32, of topic: RunningTopic, _ assigned: inout [DirectoryAssignment]) {
        let id = TopicPartition(topic: topic.name, partition: index)
        guard let state = loop.image.partition(topic.id, index) else { invariantFailed("no partition \(id)") }
        guard state.replicas.contains(loop.nodeID) else { return }
        let recorded = state.directory(on: loop.nodeID)
        let preferred =
            recorded == ReplicaDirectory.unassigned ? loop.directories.takePreference(for: id) : nil
        guard
            let directory = preferred
                ?? loop.directories.choose(for: recorded, isStalled: provisioner.isStalled)
        else {
            let reason =
                "its log directory is missing or offline (directory id \(recorded?.description ?? "none")); "
                + "mount its volume, or see 'Replace a disk' in docs/operate/runbooks.md"
            let partition = provisioner.offlineReplica(id, topic.id, on: loop.directories[0].disk, reason)
            loop.schedule.add(partition, in: 0, now: loop.turn.now)
            topic.partitions[Int(index)] = partition
            return
        }
        if recorded == ReplicaDirectory.unassigned {
            let key = TopicIDPartition(topic: topic.id, partition: index)
            assigned.append(
                DirectoryAssignment(partition: key, directory: loop.directories[directory].disk.directoryID))
        }
        provisioner.createLog(index, of: topic, in: directory)
    }

    /// Replaces a corrupt log with an empty one, now that another replica leads.
    private func recreate(_ partition: Partition, of topic: RunningTopic) {
        guard let directory = loop.directories.index(of: partition.disk),
            !loop.directories[directory].isOffline
        else { return }
        loop.log(.warning, "Re-creating a corrupt replica from its leader.", partition.id.logFields)
        provisioner.enqueue(.saveCorrupt, partition.id.partition, of: topic, in: directory)
        provisioner.createLog(partition.id.partition, of: topic, in: directory)
        controller.assign([DirectoryAssignment(partition)])
    }

    // MARK: - Deleting

    private func delete(_ id: TopicID, _ steps: inout Int) -> Progress {
        guard let topic = topics[id] else { return .done }
        deferred.removeAll(of: id)
        topics.unpublish(topic)
        // These run after the operations that create the directories.
        for (index, directory) in topic.beingMade.sorted(by: { $0.key < $1.key }) {
            provisioner.enqueue(.retire(delayMs: 0, mayReturn: false), index, of: topic, in: directory)
        }
        topic.beingMade = [:]
        while steps > 0, let last = topic.partitions.popLast() {
            guard let partition = last else { continue }
            steps -= 1
            delete(partition, of: topic, "the topic was deleted", .unknownTopicOrPartition)
        }
        guard topic.partitions.isEmpty else { return .interrupted }
        guard topic.ordersLeft == 0 else { return .waiting }
        topics.remove(topic)
        return .done
    }

    private func removeReassigned(_ partition: Partition, of topic: RunningTopic, _ state: PartitionState) {
        let lacksBucket =
            loop.remoteTier?.isStoreLost == true && partition.tier.log?.manifest?.isBackup == false
        let isKept = lacksBucket || partition.mayHaveAbandonedRecords(in: state)
        if isKept {
            provisioner.logStray(
                partition.id, topic.id, on: partition.disk,
                lacksBucket
                    ? "it was reassigned while the bucket is lost, and may have the only copy of old records"
                    : "it was reassigned after an election whose winner may lack some of its records")
        } else {
            loop.log(
                .info, "A partition was reassigned to other brokers; deleting the local replica.",
                partition.id.logFields)
        }
        (topic.partitions[Int(partition.id.partition)], topic.isStale) = (nil, true)
        deferred.remove(partition.id.partition, of: topic.id)
        delete(
            partition, of: topic, "it was reassigned to other brokers", .notLeaderOrFollower, isKept: isKept)
    }

    private func delete(
        _ partition: Partition, of topic: RunningTopic, _ reason: String, _ code: ErrorCode,
        isKept: Bool = false
    ) {
        let (wasReleased, wasCorrupt) = (mover.isReplacing(partition), losses.forget(partition.key))
        mover.cancel(of: partition, topic)
        loop.schedule.remove(partition)
        let (loops, wasOnline) = partition.takeOffline(reason, code)
        loop.wake(loops, for: partition)
        leaderChanges.followedLeaderChanged(of: partition)
        guard let directory = loop.directories.index(of: partition.disk), partition.disk.standing != .offline
        else { return }
        if wasOnline || wasReleased { loop.directories[directory].partitionCount -= 1 }
        provisioner.detachLog(of: partition)
        let topicExists = loop.image.topics[topic.id] != nil
        let task: DirectoryOrder.Task =
            wasCorrupt && !wasOnline && !wasReleased && topicExists
            ? .saveCorrupt
            : .retire(delayMs: wasOnline ? topic.config.log.fileDeleteDelayMs : 0, mayReturn: topicExists)
        provisioner.enqueue(isKept ? .keepAsStray : task, partition.id.partition, of: topic, in: directory)
    }
}

extension DirectoryAssignment {
    /// Where the replica is now.
    init(_ partition: Partition) {
        self.init(partition: partition.key, directory: partition.disk.directoryID)
    }
}
