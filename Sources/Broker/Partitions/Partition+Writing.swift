package import CommitLog
package import Ports
import Synchronization
package import Vocabulary

/// Decides which thread may write. A method whose name ends in `OnLoop` returns nil, with nothing changed, if another
/// thread must call its blocking twin.
extension Partition {
    package enum Writeback: Sendable {
        case range(FileRange)
        /// The tail must be written first.
        case tail(UnwrittenTails.Entry)
    }

    package struct Appended: Sendable {
        /// Few appends have any of these, and each would cost every copy a retain.
        private struct Details {
            var failure: Failure?
            var sync: SyncRequest?
            var writeback: Writeback?
        }

        @Indirect private var details: Details?
        package var wake: LoopMask = 0
        /// The loops whose followers wait for records.
        package var followers: LoopMask = 0
        package var highWatermark: Offset = 0
        package var startOffset: Offset = 0
        package var truncations: Int = 0
        /// The journal write that will hold the records. Nil if the files are synced instead.
        package var journalWrite: UInt64?
        /// An fsync is due that cannot begin without file I/O. The caller must have `requestSync` called.
        package var needsSync: Bool = false
        /// An fsync is due with the next round. The caller must then have `requestSync` called.
        package var awaitsRound: Bool = false
        /// A follower has appended only the batches before an invalid one.
        package var isPartial: Bool = false

        package init() {}
        package init(failure: Failure) { self.failure = failure }
        init(_ code: ErrorCode, _ message: String) { failure = Failure(code: code, message: message) }

        /// If nil, each item has its own outcome.
        package var failure: Failure? {
            get { _details.isSet ? details?.failure : nil }
            set { details = Details(failure: newValue, sync: sync, writeback: writeback) }
        }

        package var sync: SyncRequest? {
            get { _details.isSet ? details?.sync : nil }
            set { details = Details(failure: failure, sync: newValue, writeback: writeback) }
        }

        package var writeback: Writeback? {
            get { _details.isSet ? details?.writeback : nil }
            set { details = Details(failure: failure, sync: sync, writeback: newValue) }
        }
    }

    package struct Synced: Sendable {
        package var sync: SyncRequest?
        package var wake: LoopMask = 0
        package var diskError: DiskError?
        /// The journal has a new entry, whose write a data loop must start.
        package var hasJournaled: Bool = false
        /// See `Appended.awaitsRound`. Never set by `tryRun`.
        package var awaitsRound: Bool = false
    }

    /// A step of an fsync that the control loop drives. Both may write small files.
    package enum SyncStep: Sendable {
        case begin
        case complete(LogSync)
    }

    package func refusalToWrite(inSyncMin: Int) -> Failure? {
        withState { state in
            if let error = state.writeError(id) { return error }
            if state.inSyncCount >= state.requiredInSync(inSyncMin) { return nil }
            return Failure(
                code: .notEnoughReplicas,
                message:
                    "\(id) has \(state.inSyncCount) in-sync replicas, min.insync.replicas is \(state.requiredInSync(inSyncMin))"
            )
        }
    }

    /// Appends batches with one write. If `loop` `awaits` their commit, it is woken when the high watermark moves.
    /// - Parameter isCancelled: called once the lock is held.
    package func append(
        _ items: inout [AppendItem], in epoch: LeaderEpoch? = nil, awaits: Bool, loop: LoopID, now: Timestamp,
        isCancelled: () -> Bool = { false }
    ) -> Appended {
        runBlocking {
            if isCancelled() { return Appended(.requestTimedOut, "the append to \(id) was cancelled") }
            return $0.append(&items, to: self, in: epoch, awaits: awaits, loop, now, mayWait: true)
        }
    }

    package func appendOnLoop(
        _ items: inout [AppendItem], in epoch: LeaderEpoch?, awaits: Bool, loop: LoopID, now: Timestamp
    ) -> Appended? {
        runOnLoop { $0.append(&items, to: self, in: epoch, awaits: awaits, loop, now, mayWait: $1) }
    }

    /// Appends what the leader of `epoch` sent, unchanged. `loop` is woken when it is durable.
    /// - Parameter end: fails the append if the log ends elsewhere, because an earlier one has failed.
    /// - Parameter catchesUp: no commit waits for the records, so they bypass the journal.
    package func append(
        fetched records: UnsafeRawBufferPointer, times: AppendTimes? = nil, at end: Offset? = nil,
        epoch: LeaderEpoch,
        highWatermark: Offset, catchesUp: Bool = false, loop: LoopID, now: Timestamp
    ) -> Appended {
        runBlocking {
            if let end, end != logEnd {
                return Appended(.offsetOutOfRange, "\(id) no longer ends at offset \(end)")
            }
            return $0.append(
                records, times, to: self, epoch, highWatermark, catchesUp, loop, now, mayWait: true)
        }
    }

    package func appendOnLoop(
        fetched records: UnsafeRawBufferPointer, times: AppendTimes? = nil, epoch: LeaderEpoch,
        highWatermark: Offset, catchesUp: Bool,
        loop: LoopID, now: Timestamp
    ) -> Appended? {
        runOnLoop {
            $0.append(records, times, to: self, epoch, highWatermark, catchesUp, loop, now, mayWait: $1)
        }
    }

    /// Repeats the append if preallocated blocks were in its way.
    private func runBlocking(_ append: (inout ReplicaLog) -> Appended?) -> Appended {
        func attempt() -> Appended {
            withFiles { files in
                guard let result = append(&files) else {
                    invariantFailed("a blocking append to \(id) was deferred")
                }
                files.updatePreallocation(of: self)
                return result
            }
        }
        let appended = attempt()
        guard appended.failure?.diskError?.reason == .noSpace else { return appended }
        do { try disk.preallocations.releaseAll() } catch { return Appended(failure: failure(.disk(error))) }
        return attempt()
    }

    /// A loop may do file I/O only on the broker's only directory, and only for a log in use, whose pages are cached.
    /// That saves a copy and two thread switches.
    @inline(__always)
    private func runOnLoop(_ append: (inout ReplicaLog, _ mayWait: Bool) -> Appended?) -> Appended? {
        guard disk.isOnlyDirectory, reader?.isClosed == false else { return tryFiles { append(&$0, false) } }
        return writeOnLoop { files in
            guard let log = files.log, !log.isIdle else { return append(&files, false) }
            let end = log.endOffset
            let result = append(&files, true)
            files.updatePreallocation(of: self)
            // The other thread first gives back the preallocated blocks.
            return log.endOffset == end && result?.failure?.diskError?.reason == .noSpace ? nil : result
        }
    }

    /// Nil while a thread other than a data loop holds the log, since it may be in an fsync.
    @inline(__always)
    private func writeOnLoop<Value: Sendable>(_ body: (inout ReplicaLog) -> Value?) -> Value? {
        LoopGuard.run(isOnLoop: false) { loopWriter.withLock { _ in tryFiles(body) } }
    }

    package func journalWritten(upTo write: UInt64) -> LoopMask {
        withState { $0.journalWritten(upTo: write) }
    }

    /// Syncs the whole log, whatever the topic's settings. A checkpoint includes the indexes, and follows any running fsync.
    package func requestSync(loop: LoopID, checkpoint: Bool = false) throws(DiskError) -> SyncRequest? {
        try withFiles { files throws(DiskError) in
            try files.requestSync(of: self, loop, checkpoint: checkpoint)
        }
    }

    package func requestSyncOnLoop(loop: LoopID) -> Result<SyncRequest?, DiskError>? {
        func request(_ files: inout ReplicaLog) -> Result<SyncRequest?, DiskError> {
            Result { () throws(DiskError) in try files.requestSync(of: self, loop) }
        }
        if disk.isOnlyDirectory, reader?.isClosed == false { return writeOnLoop(request) }
        return tryFiles { $0.completesSyncInMemory ? request(&$0) : nil }
    }

    package func syncCompleted(_ sync: LogSync, loop: LoopID) -> Synced {
        withFiles { $0.complete(sync, of: self, nextIn: loop) }
    }

    package func syncCompletedOnLoop(_ sync: LogSync, loop: LoopID) -> Synced? {
        if disk.isOnlyDirectory { return writeOnLoop { $0.complete(sync, of: self, nextIn: loop) } }
        return tryFiles { $0.completesSyncInMemory ? $0.complete(sync, of: self, nextIn: loop) : nil }
    }

    /// - Returns: nil while a write is in progress. The step must then be repeated.
    package func tryRun(_ step: SyncStep) -> Synced? {
        tryFiles { files in
            // Producers may wait for the next fsync, and their own loop completes it sooner.
            if case .complete(let sync) = step {
                return files.complete(sync, of: self, nextIn: files.lastWriter ?? .control, hasRounds: false)
            }
            do throws(DiskError) { return Synced(sync: try files.requestSync(of: self, .control)) } catch {
                return Synced(diskError: error)
            }
        }
    }

    /// Opens a closed log, and throws if the partition is offline. Other modules use `PartitionStorage`.
    func withLog<Value: Sendable>(_ body: (Log, _ highWatermark: Offset) throws(LogError) -> Value)
        throws(Failure) -> Value
    {
        try withFiles { files throws(Failure) in
            files.detachIfOffline(self)
            if let failure = files.openIfClosed(self) { throw failure }
            guard let log = files.log else {
                throw withState { $0.error(id) } ?? Failure(code: .kafkaStorageError, message: "\(id)")
            }
            let extent = {
                (log.startOffset, log.endOffset, log.recoveryPoint, log.sizeBytes, log.segmentCount)
            }
            let before = extent()
            defer { if extent() != before { noteChange() } }
            do throws(LogError) { return try body(log, highWatermark) } catch { throw failure(error) }
        }
    }

    /// Must follow retention and DeleteRecords.
    package func startMoved(to start: Offset) -> LoopMask {
        defer { noteChange() }
        return withState { $0.startMoved(to: start) }
    }
}
