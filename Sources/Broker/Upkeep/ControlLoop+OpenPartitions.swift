import CommitLog
import Loops
import Metadata
import Partitions
import Ports
import Synchronization
import Vocabulary

/// Opening every partition that the metadata says is here, and setting aside what it does not know.
extension ControlLoop {
    struct Job: Sendable {
        let id: TopicPartition
        let topicID: TopicID
        let state: PartitionState
        let config: TopicConfig
        /// Nil: its directory is not there.
        let directory: Int?
        let exists: Bool
        let isHere: Bool
        let recovery: RecoveryStart
        let disk: any Disk
        let checkpoints: Checkpoints?
        /// As far as was known before it was opened; nil: its directory was never on the disk for good.
        var highWatermark: Offset?

        var wasInPlace: Bool { highWatermark != nil }
        /// Its log directory was wiped or restored.
        var isRolledBack = false

        func run(now: Timestamp) -> Opened {
            do throws(LogError) {
                if !exists, wasInPlace || isRolledBack, state.replicas.count > 1 { return .vanished }
                if exists {
                    let (log, report) = try Log.open(
                        disk: disk, checkpoints: checkpoints, topicPartition: id, topicID: topicID, config: config.log,
                        start: recovery, now: now)
                    return .log(log, report)
                }
                let log = try Log.create(
                    disk: disk, checkpoints: checkpoints, topicPartition: id, topicID: topicID, config: config.log, now: now)
                return .log(log, nil)
            } catch {
                return .failed(error)
            }
        }
    }

    enum Opened: Sendable {
        case log(Log, RecoveryReport?)
        case failed(LogError)
        /// There was a log, and is none. Others may have what it held.
        case vanished
    }

    func openPartitions(
        _ history: History, _ inParallel: (_ count: Int, _ body: @escaping @Sendable (Int) -> Void) -> Void
    ) {
        configure()
        let places = survivors(history)
        var jobs: [Job] = []
        var assigned: [DirectoryAssignment] = []
        for topic in image.topicsByName {
            let config = topicConfigs.config(of: topic.name, in: image)
            for (index, state) in image.partitions(of: topic).enumerated() {
                jobs.append(job(topic, Int32(index), state, config, places, &assigned))
            }
        }
        let time = now.timestamp
        let outcomes = Outcomes(count: jobs.count)
        let work = jobs
        let checkpoints = keepCheckpoints(of: jobs)
        inParallel(jobs.count + checkpoints.count) { index in
            // Before anyone can make a topic of a name that was.
            if index >= work.count { return checkpoints[index - work.count].begin() }
            if work[index].directory != nil { outcomes.set(index, work[index].run(now: time)) }
        }
        for (index, start) in checkpoints.enumerated() { if let error = start.failure { failed(directories[index].disk, error) } }
        commitRecovered(work, outcomes, inParallel)
        var summary = RecoverySummary()
        var unsound: [UnsoundReplica] = []
        for (index, job) in jobs.enumerated() {
            let outcome = outcomes.take(index)
            let flaw = flaw(of: job, outcome)
            if let flaw { unsound.append(flaw) }
            noteLoss(of: job, flaw)
            bringUp(job, outcome, history, &summary)
        }
        publishAll()
        for line in summary.lines { emit(.log(line)) }
        let isClean = directories.allSatisfy { $0.directory?.wasClean ?? true }
        if !jobs.isEmpty { emit(.log(summary.line(partitions: jobs.count, isClean: isClean))) }
        report(unsound)
        assigned.removeAll { damaged.contains($0.partition) }
        // Others may lead them by now.
        for key in damaged { reconciling.add(key.topic, partition: key.partition) }
        if !assigned.isEmpty { insist(.setDirectories(broker.config.nodeID, epoch: brokerEpoch, assigned)) }
    }

    /// A directory's journal of checkpoints, to be begun.
    private final class CheckpointStart: Sendable {
        private let checkpoints: Checkpoints?
        private let outcome = Mutex<DiskError?>(nil)

        init(_ checkpoints: Checkpoints?) { self.checkpoints = checkpoints }

        var failure: DiskError? { outcome.withLock { $0 } }

        func begin() {
            do throws(DiskError) { try checkpoints?.begin() } catch { outcome.withLock { $0 = error } }
        }
    }

    /// What the directories know of other logs than these is forgotten.
    private func keepCheckpoints(of jobs: [Job]) -> [CheckpointStart] {
        var logs: [[(partition: TopicPartition, topicID: TopicID)]] = Array(repeating: [], count: directories.count)
        for job in jobs { if let directory = job.directory { logs[directory].append((job.id, job.topicID)) } }
        return directories.indices.map { index in
            let checkpoints = directories[index].directory?.checkpoints
            checkpoints?.keep(only: logs[index])
            return CheckpointStart(checkpoints)
        }
    }

    private func job(
        _ topic: TopicState, _ index: Int32, _ state: PartitionState, _ config: TopicConfig,
        _ places: [TopicPartition: [Int]], _ assigned: inout [DirectoryAssignment]
    ) -> Job {
        let id = TopicPartition(topic: topic.name, partition: index)
        guard state.replicas.contains(broker.config.nodeID) else {
            for twin in places[id] ?? [] {
                setAside(id, topic.id, in: twin, isDeleted: false, "the partition is not assigned to this broker")
            }
            return Job(
                id: id, topicID: topic.id, state: state, config: config, directory: nil, exists: false, isHere: false,
                recovery: RecoveryStart(), disk: directories[0].disk.disk, checkpoints: nil)
        }
        let place = state.directory(on: broker.config.nodeID)
        let found = places[id] ?? []
        // Where it lies counts for more than where it was meant to lie: the broker may have stopped before it
        // said so.
        let there = found.first { directories[$0].disk.directoryID == place } ?? found.first
        let directory = there ?? directories.choose(for: place, isElsewhereToo: state.replicas.count > 1)
        if let directory {
            directories[directory].partitionCount += 1
            if directories[directory].disk.directoryID != place {
                assigned.append(
                    DirectoryAssignment(
                        partition: TopicIDPartition(topic: topic.id, partition: index),
                        directory: directories[directory].disk.directoryID))
            }
        }
        for twin in found where twin != there {
            setAside(id, topic.id, in: twin, isDeleted: false, "the partition also exists in another log directory")
        }
        let home = directories[directory ?? 0]
        var recovery = home.directory?.recoveryStart(of: id, topic.id) ?? RecoveryStart()
        recovery.acceptsMissingSegments = state.replicas.count == 1 || hasNoIntactReplica(state)
        recovery.mayPredateRemovalHistory = image.metadataVersion < .coordinatedCompaction
        // Needs no storage epoch: only a broker that has run before can be in the ELR.
        let isWiped = broker.quorum.startedEmpty && there == nil && state.eligibleLeaders.contains(broker.config.nodeID)
        return Job(
            id: id, topicID: topic.id, state: state, config: config, directory: directory,
            exists: there != nil, isHere: true,
            recovery: recovery, disk: home.disk.disk,
            checkpoints: home.directory?.checkpoints,
            highWatermark: home.directory?.checkpoints.marks(of: id, topic.id).highWatermark,
            isRolledBack: isWiped && !Canary.trustsRestoredDirectory.isChosen || home.directory?.rollback(from: image) != nil)
    }

    /// Every replica was reported lost before this start. What is left here is then opened, so that it can be elected.
    private func hasNoIntactReplica(_ state: PartitionState) -> Bool {
        zip(state.replicas, state.directories).allSatisfy { id, directory in
            image.broker(id) == nil || directory == ReplicaDirectory.lost || directory == ReplicaDirectory.emptied
        }
    }

    /// The partitions that lie here and belong to topics that there are: by name, in which directories.
    private func survivors(_ history: History) -> [TopicPartition: [Int]] {
        var places = [TopicPartition: [Int]]()
        for index in directories.indices {
            guard let directory = directories[index].directory else { continue }
            do throws(DiskError) {
                // An incomplete list would make intact replicas look lost.
                let found = try directory.disk.waitingForDescriptors { () throws(DiskError) in try directory.partitions() }
                for id in found where id != TopicPartition.clusterMetadata {
                    if directory.isIncomplete(id) {
                        setAside(id, .zero, in: index, isDeleted: true, "incomplete copy from an interrupted replica move")
                    } else if let topic = image.topic(named: id.topic), id.partition < topic.partitionCount {
                        places[id, default: []].append(index)
                    } else {
                        let topic = try directory.disk.waitingForDescriptors { () throws(DiskError) in try directory.topicID(of: id) }
                        setAside(
                            id, topic ?? .zero, in: index,
                            isDeleted: topic.map(history.deleted.contains) ?? false,
                            "the topic does not exist")
                    }
                }
            } catch {
                failed(directories[index].disk, error)
            }
        }
        return places
    }

    /// Renames a directory that is in the way: for removal when its topic was deleted, else so that nothing
    /// is lost.
    private func setAside(_ id: TopicPartition, _ topic: TopicID, in index: Int, isDeleted: Bool, _ why: String) {
        guard let directory = directories[index].directory else { return }
        do throws(DiskError) {
            if isDeleted {
                _ = try directory.markDeleted(id, topicID: topic)
                return
            }
            try directory.markStray(id, topicID: topic)
            reportStray(id, topic, in: index, why)
        } catch {
            failed(directories[index].disk, error)
        }
    }

    func reportStray(_ id: TopicPartition, _ topic: TopicID, in index: Int, _ why: String) {
        log(
            .warning, "Set a stray partition directory aside.",
            [
                ("log.dir", directories[index].disk.disk.name), ("topic", id.topic), ("partition", String(id.partition)),
                ("topic.id", topic.description), ("reason", why),
            ])
    }

    // MARK: - What came of it

    private func bringUp(_ job: Job, _ outcome: Opened?, _ history: History, _ summary: inout RecoverySummary) {
        let topic = RunningTopic(name: job.id.topic, id: job.topicID, config: job.config)
        guard job.isHere else {
            running[job.topicID, default: topic].partitions.append(nil)
            return
        }
        let partition: Partition
        if let index = job.directory, let outcome, directories[index].disk.standing != .offline {
            partition = bringUp(job, outcome, in: index, history, &summary)
        } else {
            partition = offline(job, "its log directory is missing or offline")
            withoutDirectory.insert(partition.key)
        }
        upkeep.add(partition, in: job.directory ?? 0, now: now)
        cleaner.opened(partition)
        running[job.topicID, default: topic].partitions.append(partition)
    }

    private func bringUp(
        _ job: Job, _ outcome: Opened, in index: Int, _ history: History, _ summary: inout RecoverySummary
    ) -> Partition {
        let disk = directories[index].disk
        switch outcome {
        case .vanished:
            directories[index].partitionCount -= 1
            summary.addMissing(job.id)
            return offline(job, "its directory is missing")
        case .log(let log, let report):
            if let report { summary.add(report, job.id) } else { summary.addMissing(job.id) }
            let highWatermark = job.highWatermark ?? 0
            if log.endOffset < highWatermark { summary.addLoss(job.id, endOffset: log.endOffset, highWatermark: highWatermark) }
            let partition = Partition(
                id: job.id, topicID: job.topicID, disk: disk, log: log, highWatermark: highWatermark,
                writeCaching: job.config.writeCaching, inSyncMin: job.config.minInSyncReplicas)
            assign(job.state, to: partition)
            return partition
        case .failed(.inconsistentTopicID(_, _, let found)):
            // Left over from a topic of the same name.
            setAside(
                job.id, found, in: index, isDeleted: history.deleted.contains(found),
                "it belongs to another topic with the same name")
            do throws(LogError) {
                let log = try Log.create(
                    disk: job.disk, checkpoints: job.checkpoints, topicPartition: job.id, topicID: job.topicID,
                    config: job.config.log, now: now.timestamp)
                var job = job
                job.highWatermark = nil
                return bringUp(job, .log(log, RecoveryReport()), in: index, history, &summary)
            } catch {
                directories[index].partitionCount -= 1
                noteFailure(error, of: job.id.partition, job.topicID, disk, recovery: nil)
                return offline(job, "\(error)")
            }
        case .failed(let error):
            directories[index].partitionCount -= 1
            noteFailure(error, of: job.id.partition, job.topicID, disk, recovery: job.exists ? job.recovery : nil)
            return offline(job, "\(error)")
        }
    }

    private func offline(_ job: Job, _ why: String) -> Partition {
        log(
            .error, "A partition's log cannot be used; the partition is offline.",
            [("topic", job.id.topic), ("partition", String(job.id.partition)), ("reason", why)])
        return Partition(
            offline: job.id, topicID: job.topicID, disk: directories[job.directory ?? 0].disk, reason: why)
    }

    private func publishAll() {
        var topics: [Topic] = []
        for id in running.keys.sorted() {
            let topic = running[id]!
            let shown = Topic(
                name: topic.name, id: id, config: topic.config, partitions: topic.partitions)
            running[id]!.published = shown
            upkeep.topicChanged(id, shown.config)
            topics.append(shown)
        }
        broker.topology.update { topology in
            topology.image = image
            for topic in topics { topology.insert(topic) }
        }
    }

    /// Written by many threads, each in its own place.
    final class Outcomes: Sendable {
        private let values: Mutex<[Opened?]>

        init(count: Int) { values = Mutex(Array(repeating: nil, count: count)) }

        func set(_ index: Int, _ value: Opened) { values.withLock { $0[index] = value } }

        func log(_ index: Int) -> Log? {
            values.withLock { if case .log(let log, _)? = $0[index] { log } else { nil } }
        }

        func take(_ index: Int) -> Opened? {
            values.withLock { values in
                defer { values[index] = nil }
                return values[index]
            }
        }
    }
}
