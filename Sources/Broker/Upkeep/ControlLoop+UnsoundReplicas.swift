import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// A replica that has not what it vouched for, and will get it back from others.
struct UnsoundReplica: Equatable {
    let key: TopicIDPartition
    /// Where it begins anew; nil: it cannot be used.
    let directory: UUID128?
    /// Its log is to be made once the controller has heard of it. Not before: a start that ended in between would leave an empty log
    /// that is taken for sound.
    var hasVanished = false
}

/// What a start found to lack records. The controller strikes these replicas from those that may lead, and they have to catch up.
extension ControlLoop {
    /// Only others can help, where there are any.
    func flaw(of job: Job, _ outcome: Opened?) -> UnsoundReplica? {
        guard job.isHere, job.state.replicas.count > 1, let directory = job.directory else { return nil }
        let key = TopicIDPartition(topic: job.topicID, partition: job.id.partition)
        let place = directories[directory].disk.directoryID
        // What a damaged journal lacks was acknowledged, perhaps, and may be in no file.
        let isSuspect = job.isRolledBack || directories[directory].directory?.hasUnreportedLoss ?? false
        switch outcome {
        case .vanished: return UnsoundReplica(key: key, directory: place, hasVanished: true)
        // One that was never made has nothing committed either, and may lead.
        case .log(let log, _):
            if job.isRolledBack { return UnsoundReplica(key: key, directory: place) }
            // With write caching a loss of power takes the end of all replicas: the controller knows that of whoever did not stop in order.
            if job.config.writeCaching { return nil }
            return log.endOffset < job.highWatermark ?? 0 || isSuspect ? UnsoundReplica(key: key, directory: place) : nil
        // That one comes up by itself once there is room.
        case .failed(.disk(let error)) where error.isResourceShortage: return isSuspect ? UnsoundReplica(key: key, directory: place) : nil
        // Left over from an earlier topic of that name: a new log takes its place, which was never made either.
        case .failed(.inconsistentTopicID): return job.wasInPlace || isSuspect ? UnsoundReplica(key: key, directory: place) : nil
        case .failed(.corrupted):
            damaged.insert(key)
            return UnsoundReplica(key: key, directory: nil)
        case .failed, nil: return UnsoundReplica(key: key, directory: nil)
        }
    }

    /// Keeps what a replica lost for its log reports. On a new disk it has no flaw: its directory id tells the controller.
    func noteLoss(of job: Job, _ flaw: UnsoundReplica?) {
        guard let index = job.directory, let place = job.state.directory(on: broker.config.nodeID) else { return }
        let isOnNewDisk = !job.exists && place != ReplicaDirectory.unassigned && place != directories[index].disk.directoryID
        let isGone = flaw.map { $0.hasVanished || $0.directory == nil } ?? false
        let isTotal = isGone || isOnNewDisk || place == ReplicaDirectory.emptied
        guard flaw != nil || isTotal else { return }
        let key = TopicIDPartition(topic: job.topicID, partition: job.id.partition)
        logReporter.noteLoss(of: key, highWatermark: job.highWatermark ?? 0, isTotal: isTotal)
    }

    /// Before this broker is let lead anything.
    func report(_ replicas: [UnsoundReplica]) {
        for replica in replicas.prefix(20) {
            log(
                .warning, "A replica may have lost records and must catch up from other replicas.",
                [("topic", image.topic(replica.key.topic)?.name ?? ""), ("partition", String(replica.key.partition))])
        }
        for case let directory? in directories.map(\.directory) {
            guard let reason = directory.rollback(from: image), image.brokers.count > 1 else { continue }
            log(
                .warning, "A log directory was wiped, restored or copied; its replicas must catch up before they can lead.",
                [("log.dir", directory.disk.name), ("reason", reason)])
            logSoleReplicas(in: directory)
        }
        unsound = replicas
    }

    /// No other broker can restore them. A directory that was only copied has the recorded epoch.
    private func logSoleReplicas(in directory: LogDirectory) {
        let id = directory.identity.directoryID
        guard let recorded = image.storageEpochs[id], directory.storageEpoch ?? -1 < recorded else { return }
        let keys = image.partitions.compactMap { $0.value.directories == [id] ? $0.key : nil }
        if keys.isEmpty { return }
        let topics = Set(keys.compactMap { image.topic($0.topic)?.name }).sorted()
        log(
            .error, "Partitions with one replica continue without the records that their log directory lost.",
            [("log.dir", directory.disk.name), ("partitions", "\(keys.count)"), ("topics", topics.prefix(20).joined(separator: ","))])
    }

    /// Runs after each registration: the controller hears of the losses, the directories are confirmed, and only then is the broker
    /// unfenced. Each step waits for the one before, because a retried command could be overtaken.
    func reportStorage() {
        let (replicas, id, epoch) = (unsound, broker.config.nodeID, brokerEpoch)
        if replicas.isEmpty { return confirmStorage() }
        let lost = replicas.map {
            DirectoryAssignment(partition: $0.key, directory: $0.hasVanished ? ReplicaDirectory.emptied : ReplicaDirectory.lost)
        }
        let placed = replicas.compactMap { replica in replica.directory.map { DirectoryAssignment(partition: replica.key, directory: $0) } }
        insist(.setDirectories(id, epoch: epoch, lost)) { [unowned self] in
            insist(.setDirectories(id, epoch: epoch, placed)) { [unowned self] in
                guard epoch == brokerEpoch else { return }
                unsound = []
                for replica in replicas where replica.hasVanished { makeAnew(replica.key) }
                beginOrders()
                confirmStorage()
            }
        }
    }

    func confirmStorageIfUpgraded() {
        guard storageConfirmedAt == .initial, image.metadataVersion > .initial else { return }
        storageConfirmedAt = nil
        confirmStorage()
    }

    private func confirmStorage() {
        if storageConfirmedAt != nil { return unfence() }
        if isConfirmingStorage { return }
        isConfirmingStorage = true
        begin(StorageConfirmation(directories, epoch: image.metadataVersion >= .verifiedStorage ? brokerEpoch : nil))
    }

    @_optimize(none)
    func storageConfirmed(_ work: StorageConfirmation) {
        isConfirmingStorage = false
        for case (let disk, let error?) in work.outcomes where !error.isResourceShortage { failed(disk, error) }
        // After a refresh nothing is left to record.
        if storageConfirmedAt == .verifiedStorage { return }
        guard let epoch = work.epoch else {
            storageConfirmedAt = .initial
            return image.metadataVersion == .initial ? unfence() : confirmStorageIfUpgraded()
        }
        guard epoch == brokerEpoch else { return confirmStorage() }
        let written = work.outcomes.filter { $0.error == nil }.map(\.disk.directoryID)
        insist(.recordStorageEpoch(broker.config.nodeID, epoch: epoch, directories: written)) { [unowned self] in
            storageConfirmedAt = .verifiedStorage
            unfence()
        }
    }

    func refreshStorageEpoch() {
        guard isUp, storageConfirmedAt == .verifiedStorage, !isConfirmingStorage,
            epochRefresh.isDue(at: now.instant, isDegraded: health.health.underReplicated > 0 || image.brokers.values.contains { $0.isFenced })
        else { return }
        isConfirmingStorage = true
        begin(StorageConfirmation(directories, epoch: brokerEpoch))
    }

    private func unfence() {
        if image.brokers[broker.config.nodeID]?.isFenced == true { insist(.unfenceBroker(broker.config.nodeID, epoch: brokerEpoch)) }
    }

    func reportLogs() {
        for reports in logReporter.takeDue(at: now.instant, image, corrupt: damaged, replica: { upkeep.partition($0) }) {
            submit(.reportLogs(broker.config.nodeID, epoch: brokerEpoch, reports)) { [unowned self] _ in logReporter.requestEnded() }
        }
    }

    private func makeAnew(_ key: TopicIDPartition) {
        // Its topic may have been deleted, or the replica moved away.
        guard var topic = running[key.topic], image.partition(key.topic, key.partition)?.replicas.contains(broker.config.nodeID) ?? false,
            let old = topic.partitions[Int(key.partition)], old.offlineReason != nil, topic.beingMade[key.partition] == nil,
            let index = directories.index(of: old.disk), !directories[index].isOffline
        else { return }
        orderLog(.make(topic.config.log), of: key.partition, &topic, in: index)
        running[key.topic] = topic
    }
}
