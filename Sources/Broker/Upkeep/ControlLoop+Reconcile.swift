import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Vocabulary

/// The reconciler: compares what the committed metadata says with what runs here, topic by topic, and starts
/// and stops logs. What is to be done in the log directories it orders (`DirectoryOrders`), and looks at the topic again when that is done.
///
/// It looks at states, not at changes, so it may be interrupted anywhere and begun again: a topic deleted
/// while its partitions come up just changes direction.
extension ControlLoop {
    /// Partitions whose coming or going is ordered in one call, and carried out as one piece of work.
    static let sliceSteps = 64
    /// Topics looked at in one call, most of which need nothing done.
    private static let sliceTopics = 1024

    /// Puts the topics that the records touch in the queue.
    func noteChanges(_ records: [MetadataRecord]) {
        if records.contains(where: Self.changesDefaults) {
            configure()
            for id in running.keys.sorted() { reconciling.add(id) }
        }
        for record in records {
            if case .partitionChanged(let key, _) = record, running[key.topic] != nil {
                reconciling.add(key.topic, partition: key.partition)
            } else {
                for id in topics(touchedBy: [record], in: image) { reconciling.add(id) }
            }
            switch record {
            case .topicCreated(let id, let name, _):
                log(.info, "Created a topic.", [("topic", name), ("topic.id", id.description)])
            case .topicDeleted(let id):
                log(
                    .info, "Deleted a topic.",
                    [("topic", running[id]?.name ?? ""), ("topic.id", id.description)])
            case .brokerRegistered, .brokerUnregistered: checkRoutes()
            case .brokerFenced(let id, _): reportLost(id)
            case .brokerUnfenced(let id, _):
                if id != broker.config.nodeID, startup == nil { log(.info, "A broker has joined the cluster.", [("broker.id", "\(id)")]) }
            default: break
            }
        }
    }

    /// The topics that a record is about.
    func topics(touchedBy records: [MetadataRecord], in image: ClusterImage) -> Set<TopicID> {
        var topics: Set<TopicID> = []
        for record in records {
            switch record {
            case .topicCreated(let id, _, _), .topicDeleted(let id): topics.insert(id)
            case .partitionCreated(let key, _), .partitionChanged(let key, _): topics.insert(key.topic)
            case .configSet(let resource, _, _), .configRemoved(let resource, _):
                if resource.kind == .topic, let id = image.topicIDs[resource.name] { topics.insert(id) }
            default: break
            }
        }
        return topics
    }

    /// One slice of work.
    func reconcile() {
        defer { beginOrders() }
        var steps = Self.sliceSteps
        for _ in 0..<Self.sliceTopics {
            guard steps > 0, let id = reconciling.first else { return }
            let progress = reconcile(id, &steps)
            if progress == .hasMore { return }
            reconciling.removeFirst()
            if progress == .waits { continue }
            for (reply, result) in held.takeReady(running: id) { reply.end(.done(result)) }
        }
    }

    private enum Progress {
        /// There is more to do for the topic than the steps allow.
        case hasMore
        /// It is looked at again once the log directories are as it needs them. Others go on meanwhile.
        case waits
        /// It is as the metadata says.
        case isDone
    }

    /// Nothing more is to be done for the topic, as far as is known.
    func isSettled(_ id: TopicID) -> Bool { !reconciling.contains(id) && running[id]?.ordersLeft ?? 0 == 0 }

    private func reconcile(_ id: TopicID, _ steps: inout Int) -> Progress {
        guard let state = image.topics[id] else { return remove(id, &steps) }
        let config = topicConfigs.config(of: state.name, in: image)
        var topic = running.removeValue(forKey: id) ?? RunningTopic(name: state.name, id: id, config: config)
        defer { running[id] = topic }
        if topic.config != config {
            steps -= 1
            configure(&topic, config)
        }
        var assigned: [DirectoryAssignment] = []
        for index in reconciling.partitions(of: id) ?? Array(0..<Int32(topic.partitions.count)) {
            guard Int(index) < topic.partitions.count, let state = image.partition(id, index) else { continue }
            let isHere = state.replicas.contains(broker.config.nodeID)
            if let partition = topic.partitions[Int(index)] {
                if isHere { assign(state, to: partition) } else { moveAway(partition, of: &topic) }
                // One that began anew may say where it lies once somebody leads.
                let placeless = [ReplicaDirectory.emptied, ReplicaDirectory.lost, ReplicaDirectory.unassigned]
                let isPlaceless = placeless.contains(state.directory(on: broker.config.nodeID) ?? partition.disk.directoryID)
                if isPlaceless, state.leader != .none, partition.offlineReason == nil {
                    assigned.append(DirectoryAssignment(partition: partition.key, directory: partition.disk.directoryID))
                }
                if damaged.contains(partition.key), isHere, state.leader != .none, !state.isr.contains(broker.config.nodeID) {
                    beginAnew(partition, of: &topic)
                }
                // An unclean election has given up the only replica's directory.
                if state.leader == broker.config.nodeID, state.directories == [ReplicaDirectory.unassigned], state.leaderEpoch > 0,
                    partition.offlineReason != nil, topic.beingMade[index] == nil, directories.choose(for: nil) != nil,
                    withoutDirectory.remove(partition.key) != nil || partition.disk.standing == .offline
                {
                    bringUp(index, of: &topic, &assigned)
                }
            } else if isHere, topic.beingMade[index] == nil {
                bringUp(index, of: &topic, &assigned)
            }
        }
        while topic.partitions.count < Int(state.partitionCount), steps > 0 {
            steps -= 1
            bringUp(Int32(topic.partitions.count), of: &topic, &assigned)
        }
        report(assigned)
        while steps > 0, let index = nextWithRoom(of: topic) {
            steps -= 1
            bringUpAgain(index, of: &topic)
        }
        if topic.partitions.count < Int(state.partitionCount) || nextWithRoom(of: topic) != nil { return .hasMore }
        if topic.ordersLeft > 0 { return .waits }
        publish(&topic)
        return .isDone
    }

    private func configure(_ topic: inout RunningTopic, _ config: TopicConfig) {
        topic.config = config
        for case let partition? in topic.partitions { apply(config, to: partition) }
    }

    /// Shows the topic to the data loops, unless they see it so already.
    func publish(_ topic: inout RunningTopic) {
        if let old = topic.published, old.config == topic.config, !topic.isStale, old.partitions.count == topic.partitions.count {
            return
        }
        let shown = Topic(name: topic.name, id: topic.id, config: topic.config, partitions: topic.partitions)
        topic.published = shown
        topic.isStale = false
        upkeep.topicChanged(topic.id, topic.config)
        broker.topology.update { $0.insert(shown) }
    }

    // MARK: - Coming up

    /// Gives the partition its place, and has its log made if this broker has a replica.
    private func bringUp(_ index: Int32, of topic: inout RunningTopic, _ assigned: inout [DirectoryAssignment]) {
        let id = TopicPartition(topic: topic.name, partition: index)
        guard let state = image.partition(topic.id, index) else { invariantFailed("no partition \(id)") }
        if Int(index) == topic.partitions.count { topic.partitions.append(nil) }
        guard state.replicas.contains(broker.config.nodeID) else { return }
        let place = state.directory(on: broker.config.nodeID)
        guard let chosen = directories.choose(for: place, isStalled: { orders.isStalled($0, at: now.instant) }) else {
            let why = "its log directory is missing or offline (directory id \(place.map(\.description) ?? "none")); "
                + "mount its volume, or see 'Replace a disk' in docs/operations.md"
            let partition = offline(id, topic.id, directories[0].disk, why)
            upkeep.add(partition, in: 0, now: now)
            topic.partitions[Int(index)] = partition
            return
        }
        if place == ReplicaDirectory.unassigned {
            assigned.append(
                DirectoryAssignment(
                    partition: TopicIDPartition(topic: topic.id, partition: index),
                    directory: directories[chosen].disk.directoryID))
        }
        orderLog(.make(topic.config.log), of: index, &topic, in: chosen)
    }

    /// Tells the controller where the replicas go (KIP-858).
    func report(_ assigned: [DirectoryAssignment]) {
        if assigned.isEmpty { return }
        insist(.setDirectories(broker.config.nodeID, epoch: brokerEpoch, assigned))
    }

    /// What is damaged here others have whole, and one of them leads: the log is made anew, and copied.
    private func beginAnew(_ partition: Partition, of topic: inout RunningTopic) {
        damaged.remove(partition.key)
        guard let index = directories.index(of: partition.disk), !directories[index].isOffline else { return }
        log(
            .warning, "Re-creating a corrupt replica from its leader.",
            [("topic", topic.name), ("partition", String(partition.id.partition))])
        order(.retire(delayMs: 0, mayReturn: true), partition.id, &topic, in: index)
        orderLog(.make(topic.config.log), of: partition.id.partition, &topic, in: index)
        report([DirectoryAssignment(partition: partition.key, directory: partition.disk.directoryID)])
    }

    // MARK: - Going away

    private func remove(_ id: TopicID, _ steps: inout Int) -> Progress {
        guard var topic = running.removeValue(forKey: id) else { return .isDone }
        awaitingSpace[id] = nil
        if let published = topic.published {
            topic.published = nil
            broker.topology.update { $0.remove(published) }
            upkeep.topicRemoved(id)
        }
        // Their directories will be there when it is these orders' turn.
        for (index, directory) in topic.beingMade.sorted(by: { $0.key < $1.key }) {
            order(.retire(delayMs: 0, mayReturn: false), TopicPartition(topic: topic.name, partition: index), &topic, in: directory)
        }
        topic.beingMade = [:]
        while steps > 0, let partition = topic.partitions.popLast() {
            guard let partition else { continue }
            steps -= 1
            delete(partition, of: &topic)
        }
        if topic.partitions.isEmpty, topic.ordersLeft == 0 { return .isDone }
        running[id] = topic
        return topic.partitions.isEmpty ? .waits : .hasMore
    }

    /// Other brokers have it now.
    private func moveAway(_ partition: Partition, of topic: inout RunningTopic) {
        log(.info, "A partition was reassigned to other brokers; deleting the local replica.", [("topic", topic.name), ("partition", String(partition.id.partition))])
        topic.partitions[Int(partition.id.partition)] = nil
        awaitingSpace[topic.id]?[partition.id.partition] = nil
        damaged.remove(partition.key)
        topic.isStale = true
        delete(partition, of: &topic, "it was reassigned to other brokers", .notLeaderOrFollower)
    }

    private func delete(_ partition: Partition, of topic: inout RunningTopic, _ why: String = "the topic was deleted", _ code: ErrorCode = .unknownTopicOrPartition) {
        var isReleased = false
        if let move = moves.current, move.partition === partition {
            isReleased = move.released != nil
            moves.current = nil
            moves.resumesAt = nil
            moves.isrResponses = []
            directories[move.index].partitionCount -= 1
            if !directories[move.index].isOffline { order(.discard(move), partition.id, &topic, in: move.index) }
        }
        upkeep.remove(partition)
        let (loops, wasOnline) = partition.takeOffline(why, code)
        wake(loops, for: partition)
        noteFollowing(partition)
        guard let index = directories.index(of: partition.disk), partition.disk.standing != .offline else { return }
        if wasOnline || isReleased { directories[index].partitionCount -= 1 }
        if !partition.detachLog() { busyPartitions.deferRemoval(of: partition) }
        order(.retire(delayMs: wasOnline ? topic.config.log.fileDeleteDelayMs : 0, mayReturn: image.topics[topic.id] != nil), partition.id, &topic, in: index)
    }

    // MARK: - Configurations

    /// Takes up what holds for this broker now.
    func configure() {
        topicConfigs = TopicConfigs(effectiveConfigs)
        upkeep.configure(topicConfigs, now: now)
        cleaner.endPause(at: now.instant)
        let rate = { (name: String) in self.topicConfigs.integer(ofBroker: name, else: .max) }
        broker.throttles.leader.limit(to: rate("leader.replication.throttled.rate"))
        broker.throttles.follower.limit(to: rate("follower.replication.throttled.rate"))
        broker.throttles.logDirectories.limit(to: rate("replica.alter.log.dirs.io.max.bytes.per.second"))
        directories.cordon(topicConfigs.list(ofBroker: "cordoned.log.dirs"))
    }

    /// Of this broker, as committed.
    var effectiveConfigs: EffectiveConfigs {
        EffectiveConfigs(
            image: image, broker: broker.config.nodeID,
            staticProperties: broker.config.properties)
    }

    /// Brokers' values are the topics' defaults.
    private static func changesDefaults(_ record: MetadataRecord) -> Bool {
        switch record {
        case .configSet(let resource, _, _), .configRemoved(let resource, _): resource.kind == .broker
        default: false
        }
    }
}
