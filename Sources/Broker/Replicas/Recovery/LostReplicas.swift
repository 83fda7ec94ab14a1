import BrokerRuntime
import CommitLog
import HashTreeCollections
package import Metadata
package import Partitions
import Ports
package import Vocabulary

/// A replica that may lack records that it has acknowledged.
struct UnsoundReplica: Equatable {
    let key: TopicIDPartition
    /// Where it starts again. Nil: its log is unusable.
    let directory: UUID128?
    /// Its log is created only after the controller knows of the loss. Otherwise a crash in between would leave
    /// an empty log that looks intact.
    var hasVanished: Bool = false
}

/// Tracks the local replicas that have lost records, and reports them, so that the controller elects others
/// until these have caught up.
package final class LostReplicas: LoopService {
    private static let warningsMax: Int = 20
    private static let followerTurnMs: Int64 = 2000

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let provisioner: LogProvisioner
    private let mover: LogMover
    private let leaderChanges: LeaderChanges
    /// Until the controller has committed the loss.
    private var unreported: [UnsoundReplica] = []
    /// Re-created once another broker leads.
    private var corrupt: Set<TopicIDPartition> = []
    /// If one of these is offline, its corrupt files may still be in place.
    private var recreated: Set<TopicIDPartition> = []
    /// Their log directory was missing at the start.
    private var withoutDirectory: Set<TopicIDPartition> = []
    /// Corrupt followers.
    private var awaitingTurn: Set<ObjectIdentifier> = []
    private var reporter: LogReporter

    package init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient,
        provisioner: LogProvisioner, mover: LogMover, leaderChanges: LeaderChanges
    ) {
        self.leaderChanges = leaderChanges
        self.loop = loop
        self.topics = topics
        self.controller = controller
        self.provisioner = provisioner
        self.mover = mover
        reporter = LogReporter(broker: loop.nodeID)
    }

    func isCorrupt(_ key: TopicIDPartition) -> Bool { corrupt.contains(key) }
    /// The caller re-creates the replica.
    func takeCorrupt(_ key: TopicIDPartition) -> Bool {
        guard corrupt.remove(key) != nil else { return false }
        recreated.insert(key)
        return true
    }

    /// For a replica that is being deleted.
    /// - Returns: whether it is or was corrupt.
    func forget(_ key: TopicIDPartition) -> Bool {
        withoutDirectory.remove(key)
        return [corrupt.remove(key), recreated.remove(key)] != [nil, nil]
    }

    func takeWithoutDirectory(_ key: TopicIDPartition) -> Bool { withoutDirectory.remove(key) != nil }

    // MARK: - At the start

    /// Nil if the log is intact, or if there is no other replica to restore it from.
    func flaw(of job: LogOpenJob, _ outcome: OpenedLog?) -> UnsoundReplica? {
        guard job.isHere, !job.isSoleCopy, let index = job.directory else { return nil }
        let restarting = UnsoundReplica(key: job.key, directory: loop.directories[index].disk.directoryID)
        // A corrupt journal may have held acknowledged records that are in no segment.
        let isSuspect = job.isRolledBack || loop.directories[index].directory?.hasUnreportedLoss == true
        switch outcome {
        case .vanished:
            return UnsoundReplica(key: job.key, directory: restarting.directory, hasVanished: true)
        case .closed: return isSuspect ? restarting : nil
        case .log(let log, _):
            // With write caching, a power loss shortens all replicas.
            let mayBeShort = job.config.writeCaching || hadCachedWrites(job, in: index)
            return isSuspect || !mayBeShort && log.endOffset < job.highWatermark ?? 0
                ? restarting : nil
        // The log is opened again when the shortage ends.
        case .failed(.disk(let error)) where error.isResourceShortage: return isSuspect ? restarting : nil
        // A leftover of an earlier topic with this name is replaced by a new log.
        case .failed(.inconsistentTopicID):
            return job.wasInPlace && job.isCheckpointIdentified || isSuspect ? restarting : nil
        case .failed, nil: return UnsoundReplica(key: job.key, directory: nil)
        }
    }

    private func hadCachedWrites(_ job: LogOpenJob, in index: Int) -> Bool {
        job.recovery.cachesWrites && loop.directories[index].directory?.wasClean == false
            || loop.directories.contains {
                $0.directory?.lostCaches[job.topicID]?.contains(job.id.partition) == true
            }
    }

    /// Before `MetadataVersion.cachingReports`, a replica that may have lost cached writes kept no marker of that.
    private func hasLeftELR(_ job: LogOpenJob, in index: Int) -> Bool {
        job.config.writeCaching && job.exists && !job.state.isr.contains(loop.nodeID)
            && !job.state.eligibleLeaders.contains(loop.nodeID)
            && loop.image.level(ofDirectoryWith: loop.directories[index].directory?.storageEpoch)
                < .cachingReports
    }

    func logOpened(_ job: LogOpenJob, _ outcome: OpenedLog?) {
        guard let index = job.directory else { return }
        if case .log(_, let report) = outcome, let gap = report?.gap {
            controller.report([(job.key, LogRemovals(lost: gap))])
        }
        let flaw = flaw(of: job, outcome)
        if let flaw {
            unreported.append(flaw)
            if case .failed(.corrupted) = outcome { corrupt.insert(job.key) }
        }
        guard let recorded = job.state.directory(on: loop.nodeID) else { return }
        // A replica on a new disk has no flaw, because its directory id already tells the controller.
        let isOnNewDisk =
            !job.exists && recorded != ReplicaDirectory.unassigned
            && recorded != loop.directories[index].disk.directoryID
        let isTotal =
            flaw.map { $0.hasVanished || $0.directory == nil } == true || isOnNewDisk
            || recorded == ReplicaDirectory.emptied
        if flaw != nil || isTotal {
            reporter.noteLoss(of: job.key, highWatermark: job.highWatermark ?? 0, isTotal: isTotal)
        }
        guard
            hadCachedWrites(job, in: index) && !job.hasKeptCachedWrites(outcome) || hasLeftELR(job, in: index)
        else { return }
        loop.lostCaches.insert(job.key)
        reporter.noteCachedWrites(of: job.key)
    }

    func noteMissingDirectory(of key: TopicIDPartition) { withoutDirectory.insert(key) }

    /// The partition has no leader until its log is back, or an unclean election gives it up.
    func noteMissingSoleReplica(_ key: TopicIDPartition) {
        unreported.append(UnsoundReplica(key: key, directory: nil))
    }

    @_optimize(none)
    func allLogsOpened() {
        let image = loop.image
        for replica in unreported.filter({ !withoutDirectory.contains($0.key) }).prefix(Self.warningsMax) {
            let id = TopicPartition(
                topic: image.topic(replica.key.topic)?.name ?? "", partition: replica.key.partition)
            loop.log(
                .warning, "A replica may have lost records and must catch up from other replicas.",
                id.logFields)
        }
        for case let directory? in loop.directories.map(\.directory) {
            for (name, saved) in directory.checkpoints.savedTails.replicas {
                reporter.noteUnfinishedCopy(
                    of: saved.partition(inDirectory: name), mayBeTornWrite: saved.mayBeTornWrite)
            }
            guard let reason = directory.rollback(from: image) else { continue }
            if image.brokers.count > 1 {
                loop.log(
                    .warning,
                    "A log directory was wiped, restored or copied; its replicas must catch up before they can lead.",
                    [("log.dir", directory.disk.name), ("reason", reason)])
            }
            logSoleReplicas(in: directory)
        }
        // It may be the mount point of their volume, which would hide whatever is created there now.
        for index in loop.directories.indices where !withoutDirectory.isEmpty {
            guard let directory = loop.directories[index].directory else { continue }
            loop.directories[index].mayBeUnmounted =
                directory.storageEpoch == nil || directory.rollback(from: image) != nil
        }
        // Other replicas may already lead them.
        for key in corrupt.sorted() { topics.markChanged(key.topic, partition: key.partition) }
    }

    /// No other broker can restore them. A directory that was only copied has the recorded epoch.
    @_optimize(none)
    private func logSoleReplicas(in directory: LogDirectory) {
        let (id, image) = (directory.identity.directoryID, loop.image)
        guard let recorded = image.storageEpochs[id], directory.storageEpoch ?? -1 < recorded else { return }
        let keys = image.partitions.compactMap { [node = loop.nodeID] in
            $0.value.directory(on: node) == id && $0.value.hasSoleCopy(on: node) ? $0.key : nil
        }
        .filter { !withoutDirectory.contains($0) }
        if keys.isEmpty { return }
        let names = Set(keys.compactMap { image.topic($0.topic)?.name }).sorted().prefix(Self.warningsMax)
        loop.log(
            .error, "Partitions with one replica continue without the records that their log directory lost.",
            [
                ("log.dir", directory.disk.name), ("partitions", "\(keys.count)"),
                ("topics", names.joined(separator: ",")),
            ])
    }

    // MARK: - Reporting losses

    /// Runs after each registration. Each command waits for the one before, because a retry could be overtaken.
    @_optimize(none)
    package func reportLosses(completion: @escaping () -> Void) {
        let (replicas, epoch) = (unreported, loop.brokerEpoch)
        if replicas.isEmpty { return completion() }
        let lost = replicas.map {
            DirectoryAssignment(
                partition: $0.key,
                directory: $0.hasVanished ? ReplicaDirectory.emptied : ReplicaDirectory.lost)
        }
        let restarted = replicas.compactMap { replica in
            replica.directory.map { DirectoryAssignment(partition: replica.key, directory: $0) }
        }
        controller.assign(lost) { [unowned self] in
            controller.submitWithRetry(.setDirectories(loop.nodeID, epoch: epoch, restarted)) {
                [unowned self] in
                guard epoch == loop.brokerEpoch else { return }
                unreported = []
                for replica in replicas where replica.hasVanished { createEmptyLog(replica.key) }
                provisioner.start()
                completion()
            }
        }
    }

    private func createEmptyLog(_ key: TopicIDPartition) {
        // The topic may have been deleted, or the replica reassigned.
        guard let topic = topics[key.topic],
            loop.image.partitions[key]?.replicas.contains(loop.nodeID) == true,
            let old = topic.partitions[Int(key.partition)], old.offlineReason != nil,
            topic.beingMade[key.partition] == nil,
            let index = loop.directories.index(of: old.disk), !loop.directories[index].isOffline
        else { return }
        provisioner.createLog(key.partition, of: topic, in: index)
    }

    /// Gives up a corrupt replica, whose records the others have. The scrubber cannot repair a compacted log, whose
    /// batches differ between replicas.
    ///
    /// All replicas can fail at once, and each would count on the others. So the leader goes first, and each follower
    /// waits for a turn in which nothing has changed.
    package func replaceCorrupt(_ partition: Partition) {
        guard let state = loop.image.partitions[partition.key], isOnline(partition) else { return }
        if state.leader == loop.nodeID { return isReplaceable(partition, state) ? giveUp(partition) : () }
        guard awaitingTurn.insert(ObjectIdentifier(partition)).inserted else { return }
        let turn = Int64(1 + (state.replicas.firstIndex(of: loop.nodeID) ?? 0))
        loop.after(ms: turn * Self.followerTurnMs) { [unowned self] in
            awaitingTurn.remove(ObjectIdentifier(partition))
            guard loop.image.partitions[partition.key]?.partitionEpoch == state.partitionEpoch,
                loop.broker.health.hasCurrentMetadata(at: loop.now), isReplaceable(partition, state)
            else { return replaceCorrupt(partition) }
            giveUp(partition)
        }
    }

    private func isOnline(_ partition: Partition) -> Bool {
        loop.schedule.partition(partition.key) === partition && partition.offlineReason == nil
    }

    private func isReplaceable(_ partition: Partition, _ state: PartitionState) -> Bool {
        guard isOnline(partition), !mover.isMoving(partition), state.leader != .none else { return false }
        if state.leader == loop.nodeID { return partition.isLed && state.isr.count > 1 }
        if state.isr.contains(loop.nodeID) { return state.isr.count == state.replicas.count }
        return !state.eligibleLeaders.contains(loop.nodeID)
    }

    /// Treats a closed log that fails to open as a start would.
    func replaceUnopenable(_ partition: Partition, reason: String) {
        guard isOnline(partition) else { return }
        loop.log(
            .error,
            "A closed log cannot be opened; the replica is offline, and is copied again if another one leads.",
            partition.id.logFields + [("reason", reason)])
        giveUp(partition)
    }

    private func giveUp(_ partition: Partition) {
        let key = partition.key
        let isSole = loop.image.partitions[key]?.hasSoleCopy(on: loop.nodeID) ?? true
        loop.wake(
            partition.takeOffline("its log is corrupt", isSole ? .kafkaStorageError : .notLeaderOrFollower)
                .wake, for: partition)
        provisioner.detachLog(of: partition)
        leaderChanges.followedLeaderChanged(of: partition)
        if let index = loop.directories.index(of: partition.disk) {
            loop.directories[index].partitionCount -= 1
        }
        if isSole { return }
        corrupt.insert(key)
        reporter.noteLoss(of: key, highWatermark: partition.highWatermark, isTotal: true)
        // Reported again if the broker has to register again first.
        unreported.append(UnsoundReplica(key: key, directory: nil))
        controller.assign([DirectoryAssignment(partition: key, directory: ReplicaDirectory.lost)]) {
            [unowned self] in
            unreported.removeAll { $0.key == key }
        }
    }

    // MARK: - Reporting logs for elections

    var nextWake: Instant? { reporter.nextWake }

    package func scanForElections() { reporter.scan(loop.image) }
    package func noteChanges(_ records: [MetadataRecord]) { reporter.note(records, in: loop.image) }

    package func truncationRefused(by partition: Partition, epoch: LeaderEpoch) {
        reporter.noteRefusal(of: partition.key, epoch: epoch, in: loop.image)
    }

    func advance() {
        for reports in reporter.takeDue(
            at: loop.now, loop.image, corrupt: corrupt, replica: loop.schedule.partition)
        {
            controller.submit(.reportLogs(loop.nodeID, epoch: loop.brokerEpoch, reports)) {
                [unowned self] _ in reporter.requestEnded()
            }
        }
    }
}

extension SavedReplica {
    package func partition(inDirectory name: String) -> TopicIDPartition {
        TopicIDPartition(topic: topicID, partition: SavedTails.parse(name)?.partition ?? -1)
    }
}
