package import CommitLog
import Journal
package import Ports
import Synchronization
package import Vocabulary

/// What is done with the log's files, under their lock.
extension Partition {
    struct Files {
        /// At most one of these is set, and neither once the partition is offline.
        var log: Log? { didSet { closed = nil } }
        var closed: ClosedLog?
        var writeCaching: Bool
        /// The disk's `Preallocations` list the partition.
        var isHolder: Bool = false
        /// A sync is under way; the next is asked for when it returns, for all that came in between.
        fileprivate(set) var isSyncing = false
        /// A checkpoint was asked for meanwhile: the next sync is one.
        fileprivate var owesCheckpoint = false
        /// Bytes appended since the last sync was asked for.
        fileprivate var unsyncedBytes = 0
        /// So much is appended that one sync after the other costs less than to write it twice.
        fileprivate var isBusy = false
        /// The data loop that appended last.
        fileprivate var lastWriter: LoopID?
        /// The last append needs an fsync soon: the topic has no write caching, and the replica is not catching up.
        fileprivate var isReplicating = false

        init(log: Log?, closed: ClosedLog? = nil, writeCaching: Bool) {
            self.closed = closed
            self.log = log
            self.writeCaching = writeCaching
        }

        /// With write caching nobody waits for the disk, but dirty pages are kept bounded: at disk saturation a plain write can stall
        /// for half a second.
        private static let unsyncedBytesMax = 32 << 20

        fileprivate func isSyncDue(isAwaited: Bool) -> Bool {
            !isSyncing && (isAwaited || owesCheckpoint || unsyncedBytes >= Self.unsyncedBytesMax)
        }

        fileprivate var beginsSyncInMemory: Bool { !owesCheckpoint && log?.beginsSyncInMemory != false }

        /// - Parameter isAwaited: whether someone waits for records that are not in the journal.
        fileprivate mutating func nextSync(
            of partition: Partition, loop: LoopID, isAwaited: Bool, checkpoint: Bool = false
        ) throws(DiskError) -> SyncRequest? {
            if checkpoint, log != nil { owesCheckpoint = true }
            guard let log, isSyncDue(isAwaited: isAwaited) else { return nil }
            defer { owesCheckpoint = false }
            guard var sync = try beginSync(of: log) else { return nil }
            sync.delaysCommits = isAwaited && isReplicating && loop != .control
            isSyncing = true
            unsyncedBytes = 0
            return SyncRequest(
                disk: partition.disk.disk, targets: sync.targets, owner: .partition(partition, sync), loop: loop)
        }

        /// A checkpoint writes indexes, and there may be no room for them: what waits for the sync need not wait for that.
        private func beginSync(of log: Log) throws(DiskError) -> LogSync? {
            if owesCheckpoint {
                do throws(DiskError) {
                    return try log.beginSync(checkpoint: true)
                } catch {
                    guard error.isResourceShortage || error.isReadError else { throw error }
                }
            }
            return try log.beginSync()
        }
    }

    /// Waits for the lock, whose holder may be waiting for the disk.
    func withFiles<Value: Sendable, Thrown>(_ body: (inout Files) throws(Thrown) -> Value) throws(Thrown) -> Value {
        LoopGuard.willBlock("the lock of \(id)")
        return try files.withLock { files throws(Thrown) in try body(&files) }
    }

    /// Runs a blocking append, and repeats it if preallocated blocks were in its way.
    func appendReleasingSpace(_ append: (inout Files) -> Appended?) -> Appended {
        func attempt() -> Appended {
            withFiles { files in
                guard let appended = append(&files) else { invariantFailed("a blocking append to \(id) was deferred") }
                disk.preallocations.update(self, &files)
                return appended
            }
        }
        let appended = attempt()
        guard appended.failure?.diskError?.reason == .noSpace else { return appended }
        do { try disk.preallocations.releaseAll() } catch { return Appended(failure: Self.failure(of: error, id)) }
        return attempt()
    }

    /// Runs an append on an event loop. It may do file I/O only on the broker's only directory, and only for a log in use,
    /// whose pages are cached. That saves a copy and two thread switches.
    /// - Returns: nil, with nothing changed, if another thread must do it.
    func runOnLoop(_ append: (inout Files, _ mayWait: Bool) -> Appended?) -> Appended? {
        guard disk.isOnlyDirectory, reader?.isClosed == false else { return files.withLockIfAvailable { append(&$0, false) } ?? nil }
        return LoopGuard.run(isOnLoop: false) {
            files.withLock { files in
                guard let log = files.log, !log.isIdle else { return append(&files, false) }
                let end = log.endOffset
                let appended = append(&files, true)
                disk.preallocations.update(self, &files)
                // The other thread first gives back the preallocated blocks.
                return appended?.failure?.diskError?.reason == .noSpace && log.endOffset == end ? nil : appended
            }
        }
    }

    // MARK: - Produce

    package struct Appended: Sendable {
        /// Nil when the burst was tried; each item tells its own outcome.
        package var failure: Failure?
        /// The journal's write that will hold the burst; nil where the files are synced instead.
        package var journalWrite: UInt64?
        package var sync: SyncRequest?
        /// An fsync is due that cannot begin without file I/O. The caller must have `requestSync` called.
        package var needsSync = false
        package var writeBack: FileRange?
        /// A tail that has grown large enough for its write.
        package var fullTail: UnwrittenTails.Entry?
        package var wake: UInt64 = 0
        /// Loops with followers that wait for more.
        package var followers: UInt64 = 0
        package var highWatermark: Offset = 0
        /// How often the log had been cut.
        package var cuts = 0
        package var startOffset: Offset = 0
        /// A follower has appended only the batches before an invalid one.
        package var isPartial = false
        /// The partition was taken offline during the write.
        var wentOffline = false

        package init(failure: Failure? = nil) { self.failure = failure }
    }

    /// Why nothing may be written here now, whatever it is.
    ///
    /// - Parameter inSyncMin: `min.insync.replicas`; no more are asked for than the partition has replicas.
    package func refusalToWrite(inSyncMin: Int) -> Failure? {
        standing.withLock { standing in
            if let refusal = standing.refusalToWrite(id) { return refusal }
            let missing = standing.requiredInSync(inSyncMin) - standing.inSyncCount
            if missing <= 0 { return nil }
            return Failure(
                code: .notEnoughReplicas,
                message: "\(id) has \(standing.inSyncCount) in-sync replicas, min.insync.replicas is \(inSyncMin)")
        }
    }

    /// Appends a burst of batches with one write, which blocks. `loop` is woken when the high watermark moves, if it `awaits` that.
    /// - Parameter expected: they make sense in that leadership alone.
    /// - Parameter isCancelled: asked once the lock is held.
    package func append(
        _ items: inout [AppendItem], in expected: LeaderEpoch? = nil, awaits: Bool, loop: LoopID, now: Timestamp, isCancelled: () -> Bool = { false }
    ) -> Appended {
        appendReleasingSpace { files in
            if isCancelled() { return Appended(failure: Failure(code: .requestTimedOut, message: "the append to \(id) was cancelled")) }
            return append(&items, in: expected, awaits: awaits, loop: loop, now: now, &files, mayWait: true)
        }
    }

    /// The same for an event loop.
    /// - Returns: nil, with nothing changed, if another thread must do it.
    package func appendOnLoop(_ items: inout [AppendItem], in expected: LeaderEpoch?, awaits: Bool, loop: LoopID, now: Timestamp) -> Appended? {
        runOnLoop { append(&items, in: expected, awaits: awaits, loop: loop, now: now, &$0, mayWait: $1) }
    }

    private func append(
        _ items: inout [AppendItem], in expected: LeaderEpoch?, awaits: Bool, loop: LoopID, now: Timestamp, _ files: inout Files, mayWait: Bool
    ) -> Appended? {
        // `become` takes the same lock first: only `takeOffline` changes the role while records are written.
        let (refusal, epoch) = standing.withLock { ($0.refusalToWrite(id), $0.leaderEpoch) }
        if let refusal { return Appended(failure: refusal) }
        if let expected, expected != epoch { return Appended(failure: Failure(code: .notLeaderOrFollower, message: "the leader of \(id) has changed")) }
        if mayWait, let failure = storage.open(&files) { return Appended(failure: failure) }
        guard let log = files.log else { return nil }
        let before = LogEnd(log)
        let mayBuffer = awaits && !items.contains { $0.skipsCommit }
        let budget = mayBuffer ? tailBudget(files, log, byteCount: items.reduce(0) { $0 + $1.bytes.count }) : nil
        guard let target = Self.target(budget, mayWait: mayWait, fits: { log.fitsInTail(items, $0, now: now) }) else { return nil }
        do throws(DiskError) {
            try log.append(&items, leaderEpoch: epoch, to: target, now: now)
        } catch {
            return Appended(failure: Self.failure(of: error, id))
        }
        var result = appended(&files, log, since: before, awaits: awaits, loop: loop, mayWait: mayWait)
        // Waiters were woken when it went offline; one that registered now would wait for its timeout.
        if result.wentOffline, result.failure == nil { result.failure = standing.withLock { $0.refusal(id) } }
        return result
    }

    /// Nil if the append needs file I/O, and may not wait.
    static func target(_ budget: TailBudget?, mayWait: Bool, fits: (TailBudget) -> Bool) -> AppendTarget? {
        if mayWait { return budget.map(AppendTarget.tailIfPossible) ?? .file }
        return budget.flatMap { fits($0) ? .tail($0) : nil }
    }

    struct LogEnd {
        let offset: Offset
        let sizeBytes: Int64

        init(_ log: Log) { (offset, sizeBytes) = (log.endOffset, log.sizeBytes) }
    }

    /// The log has grown: sees to it that the new records become durable.
    func appended(_ files: inout Files, _ log: Log, since before: LogEnd, awaits: Bool, isUrgent: Bool = true, loop: LoopID, mayWait: Bool) -> Appended {
        let end = log.endOffset
        let hasGrown = end > before.offset
        let byteCount = log.writtenBytes
        var result = Appended()
        result.startOffset = log.startOffset
        var isContinuous = true
        files.lastWriter = loop
        files.isReplicating = isUrgent && !files.writeCaching
        var needsWatch = false
        if hasGrown, isUrgent, !files.writeCaching { result.journalWrite = journal(&files, log, waiter: loop) }
        standing.withLock { standing in
            if hasGrown {
                standing.durable.appended(before.offset..<end, byteCount: byteCount, journalWrite: result.journalWrite)
                // A replica that was catching up may lead now: what it has in its files only is to be synced, or this would wait for it.
                isContinuous = standing.durable.isContinuous
                result.wake = standing.step(.appended(endOffset: end))
                result.followers = standing.takeGrowthLoops()
                needsWatch = standing.beginWatch()
            }
            result.startOffset = standing.tier.logStart(local: result.startOffset)
            (result.highWatermark, result.cuts) = (standing.highWatermark, standing.cuts)
            result.wentOffline = standing.reader == nil
            if awaits, standing.isAwaited(logEnd: end) { standing.waitingLoops |= loop.bit }
        }
        if needsWatch { disk.awaitingCommit.add(self) }
        if !hasGrown || result.wentOffline { return result }
        // Nobody may read here who would do it.
        if log.hasTransactions { _ = log.reader.lastStableOffset(highWatermark: result.highWatermark) }
        noteChange()
        if let tail = log.tail { disk.tails.add(tail, of: self) }
        if result.journalWrite != nil || !isUrgent {
            result.writeBack = log.takeWriteBack().map {
                FileRange(disk: disk.disk, file: $0.file, position: $0.position, count: $0.count)
            }
            if result.writeBack != nil, result.journalWrite != nil, let tail = log.tail {
                result.fullTail = UnwrittenTails.Entry(partition: self, tail: tail, writeback: result.writeBack.take())
            }
            if isUrgent, isContinuous { return result }
        }
        if result.journalWrite == nil { files.unsyncedBytes += Int(max(0, log.sizeBytes - before.sizeBytes)) }
        guard mayWait else {
            result.needsSync = files.isSyncDue(isAwaited: true)
            return result
        }
        do throws(DiskError) {
            result.sync = try files.nextSync(of: self, loop: loop, isAwaited: isUrgent && !files.writeCaching)
        } catch {
            // The tail could not be written. The records stay, and commit when `TailWriter` has retried.
            if !error.isResourceShortage { result.failure = Self.failure(of: error, id) }
        }
        return result
    }

    /// Where more than this of one partition waits for the journal, or comes at once, its file is synced instead, until less than a third
    /// comes during a sync.
    private static let journaledBytesMax = 192 << 10

    /// Nil unless the journal is expected to take the append. Otherwise an fsync of the segment follows, or the page cache was promised.
    func tailBudget(_ files: borrowing Files, _ log: Log, byteCount: Int) -> TailBudget? {
        guard disk.journal != nil, !files.writeCaching, !files.isBusy, log.isInPlace,
            standing.withLock({ !$0.writeCaching && $0.durable.isContinuous && $0.durable.journaledBytes + byteCount <= Self.journaledBytesMax })
        else { return nil }
        return disk.tailBudget
    }

    private func journal(_ files: inout Files, _ log: Log, waiter: LoopID) -> UInt64? {
        guard let journal = disk.journal else { return nil }
        let durable = standing.withLock { (journaledBytes: $0.durable.journaledBytes, isContinuous: $0.durable.isContinuous) }
        noteUnsettled()
        let byteCount = log.writtenBytes
        if durable.journaledBytes + byteCount > Self.journaledBytesMax { files.isBusy = true }
        if log.isInPlace, !files.isBusy,
            let write = log.journal(into: journal, isContinuous: durable.isContinuous, waiter: waiter.bit)
        {
            return write
        }
        journal.went(besides: byteCount)
        return nil
    }

    // MARK: - Sync

    /// Writes of the journal are on the disk, up to that one.
    /// - Returns: the loops to wake.
    package func journalWritten(upTo write: UInt64) -> UInt64 {
        standing.withLock { standing in
            standing.durable.journalWritten(upTo: write)
            return standing.durableMoved()
        }
    }

    package struct Synced: Sendable {
        package var sync: SyncRequest?
        package var wake: UInt64 = 0
        package var diskError: DiskError?
        /// The journal has a new entry, whose write a data loop must start.
        package var hasJournaled = false
    }

    /// A sync asked for in `loop` is done; what came in meanwhile is the next.
    package func syncCompleted(_ sync: LogSync, loop: LoopID) -> Synced {
        withFiles { complete(sync, &$0, nextIn: loop) }
    }

    /// The same for an event loop.
    /// - Returns: nil, with nothing changed, if another thread must do it.
    package func syncCompletedOnLoop(_ sync: LogSync, loop: LoopID) -> Synced? {
        if disk.isOnlyDirectory { return LoopGuard.run(isOnLoop: false) { syncCompleted(sync, loop: loop) } }
        return files.withLockIfAvailable { files in
            files.beginsSyncInMemory && files.log?.completesSyncInMemory != false ? complete(sync, &files, nextIn: loop) : nil
        } ?? nil
    }

    /// A step of an fsync that the control loop drives. Both may write small files.
    package enum SyncStep: Sendable {
        case begin
        case complete(LogSync)
    }

    /// - Returns: nil while a write is in progress; the step must then be repeated.
    package func tryRun(_ step: SyncStep) -> Synced? {
        files.withLockIfAvailable { files in
            switch step {
            // Producers may wait for the next fsync, and their own loop completes it sooner.
            case .complete(let sync): return complete(sync, &files, nextIn: files.lastWriter ?? .control)
            case .begin:
                do throws(DiskError) {
                    dropLogIfOffline(&files)
                    return Synced(sync: try files.nextSync(of: self, loop: .control, isAwaited: true))
                } catch {
                    return Synced(diskError: error)
                }
            }
        }
    }

    private func complete(_ sync: LogSync, _ files: inout Files, nextIn loop: LoopID) -> Synced {
        files.isSyncing = false
        if files.unsyncedBytes < Self.journaledBytesMax / 3 { files.isBusy = false }
        dropLogIfOffline(&files)
        guard let log = files.log else { return Synced() }
        defer { noteChange() }
        var synced = Synced()
        do throws(DiskError) {
            let inFiles = min(try log.syncCompleted(sync), log.endOffset)
            let (hasBypassed, isContinuous) = standing.withLock { standing in
                let hasBypassed = standing.durable.filesSynced(upTo: inFiles)
                synced.wake = standing.durableMoved()
                return (hasBypassed, standing.durable.isContinuous)
            }
            if hasBypassed, !files.writeCaching, let journal = disk.journal {
                noteUnsettled()
                synced.hasJournaled = log.journalDurableEnd(inFiles, into: journal)
            }
            synced.sync = try files.nextSync(of: self, loop: loop, isAwaited: !isContinuous && !files.writeCaching)
        } catch {
            // Who waits for what is durable by now is woken all the same: nobody else will.
            synced.diskError = error
        }
        return synced
    }

    /// `takeOffline` leaves the log in place when a write is in progress.
    private func dropLogIfOffline(_ files: inout Files) {
        if offlineReason == nil { return }
        files.log = nil
        disk.preallocations.update(self, &files)
    }

    /// Asks for a sync of all that is there, whatever the topic's settings (flush.ms, checkpoints, the end of write caching).
    /// With `checkpoint` the indexes too, so that recovery need not look below; if a sync is under way, with the next.
    package func requestSync(loop: LoopID, checkpoint: Bool = false) throws(DiskError) -> SyncRequest? {
        let result: Result<SyncRequest?, DiskError> = withFiles { files in
            dropLogIfOffline(&files)
            do throws(DiskError) {
                return .success(try files.nextSync(of: self, loop: loop, isAwaited: true, checkpoint: checkpoint))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    // MARK: - Everything else

    /// Other modules use `PartitionStorage`.
    /// - Throws: a `Failure` when the partition is offline, or of the disk's error.
    func withLog<Result: Sendable>(
        _ body: (Log, _ highWatermark: Offset) throws(LogError) -> Result
    ) throws(Failure) -> Result {
        let outcome: Swift.Result<Result, Failure> = withFiles { files in
            dropLogIfOffline(&files)
            if let failure = storage.open(&files) { return .failure(failure) }
            guard let log = files.log else {
                return .failure(standing.withLock { $0.refusal(id) } ?? Failure(code: .kafkaStorageError, message: "\(id)"))
            }
            let before = LogExtent(log)
            defer { if LogExtent(log) != before { noteChange() } }
            do throws(LogError) {
                return .success(try body(log, standing.withLock { $0.highWatermark }))
            } catch {
                return .failure(Self.failure(of: error, id))
            }
        }
        return try outcome.get()
    }

    /// The log's start moved, by retention or DeleteRecords: the high watermark is never below it.
    /// - Returns: the loops to wake.
    package func startMoved(to start: Offset) -> UInt64 {
        defer { noteChange() }
        return standing.withLock { $0.startMoved(to: start) }
    }

    static func failure(of error: LogError, _ id: TopicPartition) -> Failure {
        switch error {
        case .disk(let error): failure(of: error, id)
        case .offsetOutOfRange: Failure(code: .offsetOutOfRange, message: "\(id): \(error)")
        default: Failure(code: .kafkaStorageError, message: "\(id): \(error)")
        }
    }

    /// The one place that says what a disk's error means to a client.
    static func failure(of error: DiskError, _ id: TopicPartition) -> Failure {
        if error.reason == .noSpace {
            return Failure(code: .policyViolation, message: "\(id): the log directory is full", diskError: error)
        }
        return Failure(code: .kafkaStorageError, message: "\(id): \(error)", diskError: error)
    }
}
