import BrokerRuntime
import CommitLog
package import Metadata
import Partitions
import Ports
import Vocabulary

/// At the start, opens every replica that the metadata assigns to this broker, and sets all other partition
/// directories aside.
package final class PartitionLoader {
    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let disks: DiskMonitor
    private let roles: ReplicaRoles
    private let provisioner: LogProvisioner
    private let losses: LostReplicas
    private let closedLogs: ClosedLogMonitor
    private let recovery: LogRecovery
    /// The partitions whose replicas the metadata log has changed.
    private var reassigned: Set<TopicIDPartition> = []
    /// A partition's state keeps no trace of what it lost while it had one replica.
    private var mayHaveLostRecords: Set<TopicIDPartition> = []
    /// The topics that the metadata log shows as deleted. Their directories are removed and not kept as strays.
    private var deletedTopics: Set<TopicID> = []
    /// By log directory, while the jobs are planned.
    private var unchanged: [[ClosedLogTable.Key: ClosedLogTable.Entry]] = []
    private var summary: RecoverySummary = RecoverySummary()

    package init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient, disks: DiskMonitor,
        roles: ReplicaRoles,
        provisioner: LogProvisioner, losses: LostReplicas, closedLogs: ClosedLogMonitor,
        inParallel: @escaping ParallelFor
    ) {
        self.loop = loop
        self.topics = topics
        self.controller = controller
        self.disks = disks
        self.roles = roles
        self.provisioner = provisioner
        self.losses = losses
        self.closedLogs = closedLogs
        recovery = LogRecovery(loop: loop, disks: disks, inParallel: inParallel)
    }

    private var directories: LogDirectories { loop.directories }

    package func noteChanges(_ records: [MetadataRecord]) {
        for case .topicDeleted(let id) in records { deletedTopics.insert(id) }
        for case .partitionChanged(let key, let change) in records {
            if change.replicas != nil { reassigned.insert(key) }
            if change.isUncleanElection || change.replicas?.count == 1 { mayHaveLostRecords.insert(key) }
        }
    }

    /// Blocks until all logs are open, or known to be unchanged since they were closed.
    package func load() {
        let closes = closedLogs.update(
            replicaCount: loop.image.partitions.values.count { $0.replicas.contains(loop.nodeID) })
        unchanged = directories.map {
            closes ? $0.disk.closedLogs?.load(inParallel: recovery.inParallel) ?? [:] : [:]
        }
        let found = scanDirectories()
        var jobs: [LogOpenJob] = []
        jobs.reserveCapacity(loop.image.partitions.count)
        var assigned: [DirectoryAssignment] = []
        for topic in loop.image.topicsByName {
            let config = loop.configs.config(of: topic.name, in: loop.image)
            for (index, state) in loop.image.partitions(of: topic).enumerated() {
                let id = TopicPartition(topic: topic.name, partition: Int32(index))
                let job = plan(id, topic.id, state, config, foundIn: found[id] ?? [])
                jobs.append(job)
                guard let chosen = job.directory.map({ directories[$0].disk.directoryID }),
                    chosen != state.directory(on: loop.nodeID)
                else { continue }
                assigned.append(DirectoryAssignment(partition: job.key, directory: chosen))
            }
        }
        unchanged = []
        let results = recovery.run(jobs)
        loop.schedule.reserveCapacity(jobs.count(where: \.isHere))
        for (index, job) in jobs.enumerated() {
            let outcome = results.take(index)
            losses.logOpened(job, outcome)
            let partition = job.isHere ? replica(job, outcome) : nil
            if let partition { loop.schedule.add(partition, in: job.directory ?? 0, now: loop.turn.now) }
            topics.topic(job.topicID, named: job.id.topic, config: job.config).partitions.append(partition)
        }
        loop.broker.topology.update { $0.image = loop.image }
        topics.publish(topics.all.values.sorted { $0.id < $1.id })
        for line in summary.lines { loop.turn.emit(.log(line)) }
        let isClean = directories.allSatisfy { $0.directory?.wasClean ?? true }
        if !jobs.isEmpty { loop.turn.emit(.log(summary.line(partitions: jobs.count, isClean: isClean))) }
        losses.allLogsOpened()
        assigned.removeAll { losses.isCorrupt($0.partition) }
        if !assigned.isEmpty { controller.assign(assigned) }
        (deletedTopics, reassigned, mayHaveLostRecords, summary) = ([], [], [], RecoverySummary())
        removeLeftovers()
    }

    // MARK: - Planning

    /// - Returns: the log directories that hold each partition of an existing topic.
    private func scanDirectories() -> [TopicPartition: [Int]] {
        var found = [TopicPartition: [Int]](minimumCapacity: unchanged.reduce(0) { $0 + $1.count })
        for (index, entry) in directories.enumerated() {
            guard let directory = entry.directory else { continue }
            do throws(DiskError) {
                // An incomplete list would make intact replicas look lost.
                let ids = try directory.disk.waitingForDescriptors { () throws(DiskError) in
                    try directory.partitions()
                }
                for id in ids where id != TopicPartition.clusterMetadata {
                    let topic = loop.image.topic(named: id.topic)
                    if topic.flatMap({ closedLog(id, $0.id, in: index) }) == nil, directory.isIncomplete(id) {
                        setAside(
                            id, .zero, in: index, isDeleted: true,
                            "incomplete copy from an interrupted replica move")
                    } else if let topic,
                        id.partition < topic.partitionCount
                    {
                        found[id, default: []].append(index)
                    } else {
                        let topic = try directory.disk.waitingForDescriptors { () throws(DiskError) in
                            try directory.topicID(of: id)
                        }
                        setAside(
                            id, topic ?? .zero, in: index,
                            isDeleted: topic.map(deletedTopics.contains) ?? false, "the topic does not exist")
                    }
                }
            } catch {
                disks.failed(entry.disk, error)
            }
        }
        return found
    }

    private func plan(
        _ id: TopicPartition, _ topic: TopicID, _ state: PartitionState, _ config: TopicConfig,
        foundIn found: [Int]
    ) -> LogOpenJob {
        guard state.replicas.contains(loop.nodeID) else {
            for index in found {
                let isRedundant =
                    wasMovedCleanly(TopicIDPartition(topic: topic, partition: id.partition), state)
                    && (try? directories[index].directory?.topicID(of: id)) == topic
                if isRedundant {
                    loop.log(
                        .info, "A partition was reassigned to other brokers; deleting the local replica.",
                        id.logFields)
                }
                setAside(
                    id, topic, in: index, isDeleted: isRedundant,
                    state.uncleanEpoch == nil && state.unverifiedEpoch == nil
                        ? "the partition is not assigned to this broker"
                        : "it was reassigned after an election whose winner may lack some of its records")
            }
            return LogOpenJob(
                id: id, topicID: topic, state: state, config: config, directory: nil, exists: false,
                isHere: false, recovery: RecoveryStart(),
                disk: directories[0].disk.disk, checkpoints: nil)
        }
        let recorded = state.directory(on: loop.nodeID)
        // An existing log wins over the recorded directory: the broker may have stopped before it reported a move.
        let existing = found.first { directories[$0].disk.directoryID == recorded } ?? found.first
        let isSoleCopy = state.hasSoleCopy(on: loop.nodeID)
        var chosen = existing ?? directories.choose(for: recorded, isElsewhereToo: !isSoleCopy)
        // A mount point without its volume can be formatted with the volume's directory id.
        if existing == nil, isSoleCopy, let home = chosen.map({ directories[$0] }),
            home.disk.directoryID == recorded, home.directory?.rollback(from: loop.image) != nil
        {
            chosen = nil
            losses.noteMissingSoleReplica(TopicIDPartition(topic: topic, partition: id.partition))
        }
        if let chosen { directories[chosen].partitionCount += 1 }
        for index in found where index != existing {
            setAside(
                id, topic, in: index, isDeleted: false, "the partition also exists in another log directory")
        }
        let home = directories[chosen ?? 0]
        var recovery = home.directory?.recoveryStart(of: id, topic) ?? RecoveryStart()
        if config.writeCaching { recovery.cachesWrites = true }
        recovery.acceptsMissingSegments = isSoleCopy || hasNoIntactReplica(state)
        let remote = loop.image.remote[TopicIDPartition(topic: topic, partition: id.partition)]
        recovery.uploaded = remote.map { $0.start..<$0.end } ?? 0..<0
        recovery.readableUploadEnd = remote?.manifest?.isBackup == true ? nil : remote?.evictableEnd ?? 0
        if let remote, remote.manifest?.isBackup == true { recovery.backupEnd = remote.requiredEnd }
        recovery.mayPredateRemovalHistory =
            loop.image.level(ofDirectoryWith: home.directory?.storageEpoch) < .coordinatedCompaction
        // Needs no storage epoch: only a broker that has run before can be in the ELR.
        let isWiped =
            loop.broker.quorum.startedEmpty && existing == nil && state.eligibleLeaders.contains(loop.nodeID)
        return LogOpenJob(
            id: id, topicID: topic, state: state, config: config, directory: chosen, exists: existing != nil,
            isHere: true, recovery: recovery,
            disk: home.disk.disk, checkpoints: home.directory?.checkpoints,
            highWatermark: home.directory?.checkpoints.marks(of: id, topic).highWatermark,
            isRolledBack: isWiped && !Canary.trustsRestoredDirectory.isChosen
                || home.directory?.rollback(from: loop.image) != nil,
            isCheckpointIdentified: home.directory?.checkpoints.hasTopicID(of: id) ?? true,
            closed: existing.flatMap { closedLog(id, topic, in: $0) },
            evictableEnd: remote?.evictableEnd ?? 0, isSoleCopy: isSoleCopy
        )
    }

    private func closedLog(_ id: TopicPartition, _ topic: TopicID, in index: Int) -> (
        ClosedLogTable.Entry, ClosedLogTable
    )? {
        guard let entry = unchanged[index][ClosedLogTable.Key(topic, id.partition)],
            let table = directories[index].disk.closedLogs
        else { return nil }
        return (entry, table)
    }

    /// A reassignment has replaced this broker in its absence, and the new replicas have every committed record.
    private func wasMovedCleanly(_ key: TopicIDPartition, _ state: PartitionState) -> Bool {
        reassigned.contains(key) && state.leader != .none
            && state.isr.count == state.replicas.count && state.isr.count > 1 && state.uncleanEpoch == nil
            && state.unverifiedEpoch == nil && !mayHaveLostRecords.contains(key)
            && loop.image.remote.reupload(of: key) == nil
            // They may have left some to a bucket, which this broker has not checked yet.
            && loop.image.remote[key]?.manifest?.isBackup != false
    }

    /// Every replica was reported lost before this start. What is left here is then opened, so that it can be elected.
    private func hasNoIntactReplica(_ state: PartitionState) -> Bool {
        zip(state.replicas, state.directories).allSatisfy { id, directory in
            loop.image.broker(id) == nil || directory == ReplicaDirectory.lost
                || directory == ReplicaDirectory.emptied || state.isUnfilled(id)
        }
    }

    /// Renames a directory: for removal if `isDeleted`, and otherwise as a stray that the operator can inspect.
    private func setAside(
        _ id: TopicPartition, _ topic: TopicID, in index: Int, isDeleted: Bool, _ reason: String
    ) {
        guard let directory = directories[index].directory else { return }
        do throws(DiskError) {
            if isDeleted { return _ = try directory.markDeleted(id, topicID: topic) }
            try directory.markStray(id, topicID: topic)
            provisioner.logStray(id, topic, on: directories[index].disk, reason)
        } catch {
            disks.failed(directories[index].disk, error)
        }
    }

    private func removeLeftovers() {
        for entry in directories {
            do throws(DiskError) {
                for name in try entry.directory?.leftovers() ?? [] {
                    provisioner.scheduleRemoval(of: name, on: entry.disk)
                }
            } catch {
                disks.failed(entry.disk, error)
            }
        }
    }

    // MARK: - Results

    private func replica(_ job: LogOpenJob, _ outcome: OpenedLog?) -> Partition {
        guard let index = job.directory, let outcome, !directories[index].isOffline else {
            losses.noteMissingDirectory(of: job.key)
            return offlineReplica(
                job, "its log directory is missing, empty or offline; mount its volume and restart the broker"
            )
        }
        switch outcome {
        case .log(let log, let report):
            if let report { summary.add(report, job.id) } else { summary.addMissing(job.id) }
            let partition = replica(job, log, highWatermark: job.highWatermark ?? 0, in: index)
            if let gap = report?.gap { partition.add(LogRemovals(lost: gap)) }
            return partition
        case .closed(let log):
            summary.addClosed()
            let partition = Partition(
                id: job.id, topicID: job.topicID, disk: directories[index].disk, closed: log,
                highWatermark: job.highWatermark ?? 0, config: job.config)
            roles.assign(job.state, to: partition)
            return partition
        case .vanished:
            directories[index].partitionCount -= 1
            summary.addMissing(job.id)
            return offlineReplica(job, "its directory is missing")
        case .failed(.inconsistentTopicID(_, _, let other)):
            setAside(
                job.id, other, in: index, isDeleted: deletedTopics.contains(other),
                "it belongs to another topic with the same name")
            switch job.create(now: loop.turn.now.timestamp) {
            case .log(let log, _):
                summary.add(RecoveryReport(), job.id)
                return replica(job, log, highWatermark: 0, in: index)
            case .failed(let error): return failed(job, error, in: index, recovery: nil)
            case .vanished, .closed: invariantFailed("a new log is not open")
            }
        case .failed(let error):
            return failed(job, error, in: index, recovery: job.exists ? job.recovery : nil)
        }
    }

    private func replica(_ job: LogOpenJob, _ log: Log, highWatermark: Offset, in index: Int) -> Partition {
        if log.endOffset < highWatermark {
            summary.addLoss(job.id, endOffset: log.endOffset, highWatermark: highWatermark)
        }
        let partition = Partition(
            id: job.id, topicID: job.topicID, disk: directories[index].disk, log: log,
            highWatermark: highWatermark,
            writeCaching: job.config.writeCaching, inSyncMin: job.config.minInSyncReplicas)
        roles.assign(job.state, to: partition)
        return partition
    }

    private func failed(_ job: LogOpenJob, _ error: LogError, in index: Int, recovery: RecoveryStart?)
        -> Partition
    {
        provisioner.logFailed(error, job.id.partition, of: job.topicID, in: index, recovery: recovery)
        return offlineReplica(job, "\(error)")
    }

    private func offlineReplica(_ job: LogOpenJob, _ reason: String) -> Partition {
        loop.log(
            .error, "A partition's log cannot be used; the partition is offline.",
            job.id.logFields + [("reason", reason)])
        return Partition(
            offline: job.id, topicID: job.topicID, disk: directories[job.directory ?? 0].disk, reason: reason)
    }
}
