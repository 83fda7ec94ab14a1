package import Ports
package import Vocabulary

extension Log {
    /// Makes the directory and the first, empty segment. Nothing is synced yet: the first sync does it.
    ///
    /// - Throws: `.disk` with `.exists` when there is a log with records in it already.
    @_optimize(none)
    package static func create(
        disk: any Disk, checkpoints: Checkpoints? = nil, topicPartition: TopicPartition, topicID: TopicID, config: LogConfig,
        startOffset: Offset = 0, now: Timestamp
    ) throws(LogError) -> Log {
        let log = Log(
            disk: disk, checkpoints: checkpoints, topicPartition: topicPartition, topicID: topicID, config: config,
            startOffset: startOffset)
        do throws(DiskError) {
            try disk.createDirectory(log.directory)
            // Never over a log that is there: that one is to be opened.
            let names = try disk.list(log.directory).map(\.name)
            for found in names where found.hasSuffix(".log") {
                let path = log.directory + "/" + found
                let file = try disk.open(path, .existing)
                defer { disk.close(file) }
                guard try disk.size(file) == 0 else { throw DiskError(.exists, "create", path) }
            }
            for name in names where ManifestFiles.Name.parse(name) != nil || name == RemovalHistory.fileName || name == CompactionProgress.fileName {
                try disk.remove(log.directory + "/" + name)
            }
            try checkpoints?.willMake(topicPartition, topicID)
            try log.store.createSegment(at: startOffset, now: now)
            try log.writeMetadata()
        } catch {
            log.store.close()
            throw .disk(error)
        }
        log.store.syncs.directoryCreated()
        log.publish()
        return log
    }

    /// Where the first segment file of a log that is not open begins.
    package static func firstSegmentOffset(of partition: TopicPartition, on disk: any Disk) throws(DiskError) -> Offset? {
        Inventory(try disk.list(partition.description)).segments.min()
    }

    /// Opens a log that is there already.
    ///
    /// After a clean stop that is a handful of system calls; else everything behind the recovery point is read and
    /// checked. What never became whole at the very end is cut. Damage with sound batches behind it is an error, and
    /// nothing is changed then. With `checkpoints`, so is a missing or shortened segment (`SegmentCheck`).
    /// - Parameter topicID: compared with what `partition.metadata` says, which is written when it is missing; nil: it
    ///   is taken from there (zero when missing).
    @_optimize(none)
    package static func open(
        disk: any Disk, checkpoints: Checkpoints? = nil, topicPartition: TopicPartition, topicID: TopicID?, config: LogConfig,
        start: RecoveryStart,
        now: Timestamp
    ) throws(LogError) -> (Log, RecoveryReport) {
        let directory = topicPartition.description
        do {
            let inventory = Inventory(try disk.list(directory))
            let (id, isWritten) = try findTopicID(disk, topicPartition, inventory, expected: topicID)
            var start = start
            // On a full disk, only the manifest has recorded a deletion.
            if let first = inventory.manifests.map(\.firstOffset).max() { start.logStartOffset = max(first, start.logStartOffset ?? 0) }
            let log = Log(
                disk: disk, checkpoints: checkpoints, topicPartition: topicPartition, topicID: id, config: config,
                startOffset: start.logStartOffset ?? 0)
            try log.store.manifest.load(inventory.manifests)
            var recovery = try Recovery(log: log, start: start, inventory: inventory, now: now)
            do {
                try recovery.run()
                if start.requiresExactRange, log.startOffset != start.logStartOffset || log.endOffset != start.recoveryPoint {
                    throw LogError.corrupted(path: directory, offset: log.endOffset, position: 0, detail: "the files changed while the log was closed")
                }
            } catch {
                log.store.close()
                throw error
            }
            // What was lost must not be vouched for when the log has grown again.
            if let point = start.recoveryPoint, log.recoveryPoint < point {
                try checkpoints?.willCut(topicPartition, id, to: log.recoveryPoint)
            }
            // After a crash the manifest may be in the page cache only.
            try log.store.updateManifest(force: !start.clean || !log.store.manifest.isNewestReadable)
            if !isWritten {
                if id != .zero { try log.writeMetadata() }
                log.store.syncs.directoryCreated()
            } else if !recovery.report.wasClean {
                // It may be in the page cache only, and without it nobody knows whose the journal's entries are.
                let file = try disk.open(directory + "/" + LogPaths.metadata, .existing)
                log.store.syncs.add(file, closing: true)
                if log.recoveryPoint <= log.startOffset { try disk.rewrite(file) }
            }
            log.dateActiveSegment()
            if !log.sequencer.producers.isEmpty { log.sequencer.openedAt = now }
            log.publish()
            log.markRecovered()
            return (log, recovery.report)
        } catch let error as DiskError where error.isReadError && checkpoints != nil {
            // A bad sector costs this replica, not the log directory.
            throw .corrupted(path: directory, offset: start.logStartOffset ?? 0, position: 0, detail: "\(error)")
        } catch let error as DiskError {
            throw .disk(error)
        } catch let error as LogError {
            throw error
        } catch {
            invariantFailed("\(error)")
        }
    }

    private func writeMetadata() throws(DiskError) {
        let text = PartitionMetadata.encode(topicID, partition: checkpoints == nil ? nil : topicPartition.partition)
        store.syncs.add(try disk.writeWhole(directory + "/" + LogPaths.metadata, text), closing: true)
        store.syncs.directoryChanged()
    }

    private static func findTopicID(
        _ disk: any Disk, _ partition: TopicPartition, _ inventory: Inventory, expected: TopicID?
    ) throws -> (TopicID, isWritten: Bool) {
        let path = partition.description + "/" + LogPaths.metadata
        guard inventory.hasMetadata, let bytes = try disk.readWhole(path) else { return (expected ?? .zero, false) }
        // Much cheaper than parsing.
        if let expected, bytes == PartitionMetadata.encode(expected, partition: partition.partition) { return (expected, true) }
        guard let found = PartitionMetadata.decode(bytes) else { return (expected ?? .zero, false) }
        if let expected, expected != .zero, expected != found {
            throw LogError.inconsistentTopicID(path: path, expected: expected, found: found)
        }
        if let owner = PartitionMetadata.partition(in: bytes), owner != partition.partition {
            throw LogError.corrupted(
                path: path, offset: 0, position: 0,
                detail: "the directory holds partition \(owner); if there is no other replica, rename it back, or delete this file to accept it")
        }
        return (found, true)
    }
}
