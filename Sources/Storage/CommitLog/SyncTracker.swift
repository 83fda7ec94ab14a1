import Ports
import Vocabulary

/// Knows which of a log's files need an fsync, which fsyncs are in flight, and how far the log is durable.
/// The fsyncs themselves run on other threads.
final class SyncTracker {
    struct Completed {
        let upTo: Offset
        /// The newest manifest when the fsync began.
        let manifestGeneration: Int
        let movedRecoveryPoint: Bool
    }

    private struct InFlight {
        let sync: LogSync
        var upTo: Offset
        var recoveryPoint: Offset
        let coversRoot: Bool
        let filesToClose: [FileID]
        let manifestGeneration: Int
        /// The version of the epoch checkpoint whose rename this makes durable.
        let renamedEpochs: UInt64?
        /// An epoch checkpoint to rename afterwards.
        var writtenEpochs: (path: String, version: UInt64)?
        var isDone: Bool = false
    }

    /// The records below are on stable storage.
    private(set) var syncedOffset: Offset
    /// So are their index entries and producer state. Recovery scans from here.
    private(set) var recoveryPoint: Offset
    /// When the oldest record was appended that no fsync covers.
    private(set) var unsyncedSince: Timestamp?
    /// The directory and its `partition.metadata` are durable, as a replay of the journal requires.
    private(set) var isDirectoryDurable: Bool = false
    private(set) var isDirectoryDirty: Bool = false
    /// The directory's own name needs an fsync.
    private(set) var isRootDirty: Bool = false
    private var isActiveDirty: Bool = false
    /// Apart from the active segment.
    private var files: [(id: FileID, closes: Bool)] = []
    private var epochs: EpochCheckpointState = EpochCheckpointState()
    /// Oldest first.
    private var inFlight: [InFlight] = []
    private var nextNumber: UInt64 = 1

    init(at offset: Offset) { (syncedOffset, recoveryPoint) = (offset, offset) }

    var isDirty: Bool {
        !files.isEmpty || isActiveDirty || isDirectoryDirty || isRootDirty || epochs.isUnwritten
    }
    var pending: [LogSync] { inFlight.map(\.sync) }
    var fileCount: Int { files.count }
    /// The next fsync needs neither an epoch checkpoint nor a manifest.
    var beginsInMemory: Bool { !isDirectoryDirty && !epochs.isUnwritten }
    /// No fsync in flight has files to rename, close or supersede afterwards.
    var completesInMemory: Bool {
        inFlight.allSatisfy { $0.filesToClose.isEmpty && $0.recoveryPoint <= recoveryPoint }
    }

    // MARK: - Changes

    func add(_ file: FileID, closing: Bool = false) { files.append((file, closing)) }
    func forget(_ file: FileID) { files.removeAll { $0.id == file } }
    func forgetFiles(after count: Int) { files.removeLast(max(0, files.count - count)) }
    func activeChanged() { isActiveDirty = true }
    func directoryChanged() { isDirectoryDirty = true }
    func directoryCreated() { (isRootDirty, isDirectoryDurable) = (true, false) }
    func epochsChanged(from offset: Offset) { epochs.changed(from: offset) }

    func appended(at time: Timestamp) {
        isActiveDirty = true
        if unsyncedSince == nil { unsyncedSince = time }
    }

    /// After an unclean shutdown, whatever recovery has found may be in the page cache only.
    func recovered(upTo offset: Offset, wasClean: Bool) {
        (syncedOffset, recoveryPoint, isDirectoryDurable) = (offset, offset, wasClean)
        if !wasClean { (isActiveDirty, isDirectoryDirty, isRootDirty) = (true, true, true) }
    }

    func limitRecoveryPoint(to offset: Offset) { recoveryPoint = min(recoveryPoint, offset) }

    /// The fsyncs in flight do not cover the records that will take the truncated offsets.
    func truncated(to offset: Offset) {
        (syncedOffset, recoveryPoint) = (min(syncedOffset, offset), min(recoveryPoint, offset))
        for index in inFlight.indices {
            inFlight[index].upTo = min(inFlight[index].upTo, offset)
            inFlight[index].recoveryPoint = min(inFlight[index].recoveryPoint, offset)
        }
        (isActiveDirty, isDirectoryDirty) = (true, true)
    }

    /// - Returns: the paths of the epoch checkpoints in flight, which will not be renamed.
    func cancelEpochCheckpoints() -> [String] {
        inFlight.indices.compactMap { inFlight[$0].writtenEpochs.take()?.path }
    }

    // MARK: - fsync

    /// - Parameter isCheckpoint: the indexes and a snapshot were written up to `end`.
    /// - Returns: nil if only the epochs have changed, and the disk has no space for them.
    func begin(upTo end: Offset, isCheckpoint: Bool, _ leaderEpochs: LeaderEpochs, in store: SegmentStore)
        throws(DiskError) -> LogSync?
    {
        defer { nextNumber += 1 }
        let written = try write(leaderEpochs, in: store)
        if let written { files.insert((written.file, true), at: 0) }
        var targets = files.map { SyncTarget.file($0.id) }
        if isActiveDirty, !targets.contains(.file(store.active.log)) {
            targets.append(.file(store.active.log))
        }
        if isDirectoryDirty || written != nil { targets.append(.directory(store.directory)) }
        if isRootDirty { targets.append(.directory("")) }
        if targets.isEmpty, !isCheckpoint { return nil }
        let sync = LogSync(targets: targets, upTo: end, number: nextNumber)
        let point = isCheckpoint ? end : store.active.baseOffset
        inFlight.append(
            InFlight(
                sync: sync, upTo: end, recoveryPoint: min(point, epochs.missingFrom ?? point),
                coversRoot: isRootDirty,
                filesToClose: files.filter(\.closes).map(\.id), manifestGeneration: store.manifest.generation,
                renamedEpochs: isDirectoryDirty ? epochs.renamedVersion : nil,
                writtenEpochs: written.map { ($0.path, epochs.version) }))
        (files, unsyncedSince) = ([], nil)
        (isActiveDirty, isDirectoryDirty, isRootDirty) = (false, false, false)
        return sync
    }

    private func write(_ leaderEpochs: LeaderEpochs, in store: SegmentStore) throws(DiskError) -> (
        path: String, file: FileID
    )? {
        guard epochs.isUnwritten else { return nil }
        // The number protects an earlier file whose fsync is in flight.
        let path = "\(store.directory)/\(LogPaths.epochs).\(nextNumber).tmp"
        do {
            let file = try store.disk.writeWhole(path, leaderEpochs.encode())
            epochs.wrote()
            return (path, file)
        } catch {
            try? store.disk.remove(path)
            // Only the recovery point waits for space.
            guard error.isResourceShortage else { throw error }
            return nil
        }
    }

    func markDone(_ sync: LogSync) {
        if let index = inFlight.firstIndex(where: { $0.sync.number == sync.number }) {
            inFlight[index].isDone = true
        }
    }

    /// Applies the oldest fsync if it is done. A later one does not cover its files, and so must wait for it.
    func completeNext(in store: SegmentStore) throws(DiskError) -> Completed? {
        guard let done = inFlight.first, done.isDone else { return nil }
        // An idle log must not keep the capacity.
        inFlight = Array(inFlight.dropFirst())
        for file in done.filesToClose { store.disk.close(file) }
        if let version = done.renamedEpochs { epochs.becameDurable(version) }
        if done.coversRoot { isDirectoryDurable = true }
        if let (path, version) = done.writtenEpochs {
            do throws(DiskError) {
                try store.disk.rename(path, to: store.directory + "/" + LogPaths.epochs)
                epochs.renamed(version)
                isDirectoryDirty = true
            } catch {
                // Only the recovery point waits for space.
                guard error.isResourceShortage else { throw error }
                epochs.renameFailed()
                try store.disk.remove(path)
            }
        }
        syncedOffset = max(syncedOffset, done.upTo)
        let moves = done.recoveryPoint > recoveryPoint
        if moves { recoveryPoint = min(done.recoveryPoint, syncedOffset) }
        return Completed(
            upTo: done.upTo, manifestGeneration: done.manifestGeneration, movedRecoveryPoint: moves)
    }
}
