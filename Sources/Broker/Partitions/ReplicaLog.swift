import CommitLog
import Journal
import Ports
import Records
import Vocabulary

/// Writes a replica's log, and makes the records durable through the journal or an fsync. Its partition's lock guards it.
struct ReplicaLog {
    typealias Appended = Partition.Appended

    /// Its holder is the log's only user.
    struct Taken: @unchecked Sendable {
        let log: Log?
        let closed: ClosedLog?
    }

    /// Limits dirty pages under write caching: on a saturated disk, a plain write can stall for half a second.
    private static let unsyncedBytesMax: Int = 32 << 20

    /// A write of this size costs the page cache little more per byte than a larger one.
    private static let gatheredBytesMax: Int = 96 << 10

    /// At most one of these is set, and neither once the partition is offline.
    private(set) var log: Log?
    private(set) var closed: ClosedLog?
    private(set) var lastWriter: LoopID?
    /// One fsync runs at a time, and the next covers all that arrived meanwhile.
    private(set) var isSyncing: Bool = false
    private var writeCaching: Bool
    private var owesCheckpoint: Bool = false
    private var owesFlush: Bool = false
    private var choice: JournalChoice = JournalChoice()
    /// A commit waits for the last append to become durable.
    private var delaysCommits: Bool = false
    private var isPreallocationListed: Bool = false
    private var unsyncedBytes: Int = 0
    /// This log's part of `WriteBudget.syncingBytes`: what the fsync in flight covers, and what has arrived since.
    private var syncingBytes: Int = 0

    init(_ log: Log?, closed: ClosedLog? = nil, writeCaching: Bool) {
        (self.log, self.closed, self.writeCaching) = (log, closed, writeCaching)
    }

    /// - Returns: whether the tail has been written.
    mutating func configure(_ config: TopicConfig) -> Bool {
        log?.config = config.log
        closed?.config = config.log
        writeCaching = config.writeCaching
        return log?.tail?.unwrittenFrom == nil
    }

    // MARK: - Opening and closing

    mutating func openIfClosed(_ partition: Partition) -> Partition.Failure? {
        guard let closed else { return nil }
        guard let reader = partition.reader else { return partition.refusalToWrite(inSyncMin: 0) }
        do {
            (log, self.closed) = (try closed.open(partition.id, partition.topicID, for: reader), nil)
            partition.noteChange()
            return nil
        } catch {
            partition.disk.unopenable.add(partition, error)
            return partition.failure(error)
        }
    }

    mutating func take() -> Taken { Taken(log: log.take(), closed: closed.take()) }

    mutating func detach(from partition: Partition, leaving closed: ClosedLog? = nil) {
        (log, self.closed) = (nil, closed)
        setSyncingBytes(0, on: partition.disk)
        updatePreallocation(of: partition)
    }

    /// `Partition.takeOffline` leaves the log in place when a write is in progress.
    mutating func detachIfOffline(_ partition: Partition) {
        if partition.offlineReason != nil { detach(from: partition) }
    }

    /// Must follow an append that may have written to the file.
    mutating func updatePreallocation(of partition: Partition) {
        guard isPreallocationListed ? log == nil : log?.hasPreallocation == true else { return }
        isPreallocationListed.toggle()
        partition.disk.preallocations.set(partition, isHolder: isPreallocationListed)
    }

    mutating func releasePreallocation(of partition: Partition) throws(DiskError) {
        if partition.offlineReason == nil { try log?.releasePreallocation() }
        isPreallocationListed = false
        partition.disk.preallocations.set(partition, isHolder: false)
    }

    // MARK: - Appending

    /// - Returns: nil, with nothing changed, if it needs file I/O and may not wait.
    mutating func append(
        _ items: inout [AppendItem], to partition: Partition, in expected: LeaderEpoch?, awaits: Bool,
        _ loop: LoopID, _ now: Timestamp, mayWait: Bool
    ) -> Appended? {
        // `become` needs this lock, so only `takeOffline` can change the role during the write.
        let (error, epoch, limit) = partition.withState { [choice] in
            ($0.writeError(partition.id), $0.leaderEpoch, Self.tailBytesMax(&$0, choice, partition.disk))
        }
        if let error { return Appended(failure: error) }
        if let expected, expected != epoch {
            return Appended(failure: .notLeader("the leader of \(partition.id) has changed"))
        }
        if mayWait, let failure = openIfClosed(partition) { return Appended(failure: failure) }
        guard let log else { return nil }
        let skipsCommit: Bool = !awaits || items.contains { $0.skipsCommit }
        let mayBuffer = !skipsCommit && items.reduce(0) { $0 + $1.bytes.count } <= limit
        let target = target(log, partition.disk, mayBuffer, mayWait) { log.fitsInTail(items, $0, now: now) }
        guard let target else { return nil }
        let before = (log.endOffset, log.sizeBytes)
        do { try log.append(&items, leaderEpoch: epoch, to: target, now: now) } catch {
            return Appended(failure: partition.failure(.disk(error)))
        }
        var result = Appended()
        if !publish(
            log, of: partition, since: before, &result, awaits: awaits, skipsCommit: skipsCommit, loop,
            mayWait: mayWait)
        {
            // Waiters were woken when it went offline. One that registered now would wait for its timeout.
            result.failure = partition.refusalToWrite(inSyncMin: 0)
        }
        return consume result
    }

    /// The same for a follower.
    mutating func append(
        _ records: UnsafeRawBufferPointer, _ times: AppendTimes?, to partition: Partition,
        _ epoch: LeaderEpoch,
        _ highWatermark: Offset, _ catchesUp: Bool, _ loop: LoopID, _ now: Timestamp, mayWait: Bool
    ) -> Appended? {
        if let repaired = repairingEmptyBatches(in: records) {
            return repaired.withUnsafeBytes {
                append($0, times, to: partition, epoch, highWatermark, catchesUp, loop, now, mayWait: mayWait)
            }
        }
        if closed != nil, !mayWait { return nil }
        if let failure = openIfClosed(partition) { return Appended(failure: failure) }
        let (isFollowing, limit) = partition.withState { [choice] in
            ($0.isFollowing(epoch), Self.tailBytesMax(&$0, choice, partition.disk))
        }
        guard isFollowing, let log else {
            return Appended(.fencedLeaderEpoch, "the leader of \(partition.id) has changed")
        }
        let target = target(
            log, partition.disk, !catchesUp && records.count <= limit, mayWait
        ) {
            log.fitsInTail(fetched: records, $0, now: now)
        }
        guard let target else { return nil }
        let before = (log.endOffset, log.sizeBytes)
        var result = Appended()
        do throws(LogError) {
            let count = try log.appendAsFollower(records, epochMax: epoch, times: times, to: target, now: now)
                .byteCount
            // A leader sends its first batch whole.
            if count == 0, !records.isEmpty {
                throw .unfitting("the batch at offset \(before.0) has an invalid length")
            }
            result.isPartial = count < records.count
        } catch {
            return Appended(failure: partition.failure(error))
        }
        result.wake = partition.withState {
            if catchesUp { $0.backlogEnd = log.endOffset }
            return $0.follow(highWatermark: highWatermark, logEnd: log.endOffset)
        }
        _ = publish(log, of: partition, since: before, &result, isUrgent: !catchesUp, loop, mayWait: mayWait)
        return consume result
    }

    /// The largest append that may wait in the tail: one that the journal is expected to take, or a small one that
    /// bypasses it, which its fsync writes together with others. The state is `inout` to avoid a copy.
    private static func tailBytesMax(_ state: inout ReplicaState, _ choice: JournalChoice, _ disk: BrokerDisk)
        -> Int
    {
        if state.writeCaching { return -1 }
        if choice.isBypassing { return gatheredBytesMax }
        return state.durable.isContinuous ? disk.writeBudget.largeBytes - state.durable.journaledBytes : -1
    }

    /// Records for which the page cache was promised never wait in the tail.
    @inline(__always)
    private func target(
        _ log: Log, _ disk: BrokerDisk, _ mayBuffer: Bool, _ mayWait: Bool, fits: (TailBudget) -> Bool
    ) -> AppendTarget? {
        guard mayBuffer, disk.journal != nil, !writeCaching, log.isInPlace,
            let budget = disk.tailBudget
        else { return mayWait ? .file : nil }
        return mayWait ? .tailIfPossible(budget) : fits(budget) ? .tail(budget) : nil
    }

    /// Passes new records to the state machine, and begins to make them durable.
    /// - Returns: false if the partition went offline during the write.
    private mutating func publish(
        _ log: Log, of partition: Partition, since before: (end: Offset, bytes: Int64),
        _ result: inout Appended,
        awaits: Bool = true, skipsCommit: Bool = false, isUrgent: Bool = true, _ loop: LoopID, mayWait: Bool
    ) -> Bool {
        let (disk, start, end, byteCount) = (partition.disk, log.startOffset, log.endOffset, log.writtenBytes)
        (lastWriter, delaysCommits) = (loop, isUrgent && !writeCaching)
        let hasGrown = end > before.end
        let write = hasGrown && delaysCommits ? journal(log, of: partition, waiter: loop) : nil
        result.journalWrite = write
        let (isOnline, isContinuous, needsWatch) = partition.withState { state in
            if hasGrown {
                let wake = state.appended(
                    before.end..<end, byteCount: byteCount, journalWrite: write, skipsCommit: skipsCommit)
                (result.wake, result.followers) = (result.wake | wake.committed, wake.followers)
            }
            result.startOffset = state.tier.logStart(local: start)
            (result.highWatermark, result.truncations) = (state.highWatermark, state.truncations)
            if awaits { state.awaitOffset(end, by: loop) }
            return (!state.isOffline, state.durable.isContinuous, hasGrown && state.beginWatch())
        }
        if needsWatch { disk.awaitingCommit.add(partition) }
        guard hasGrown, isOnline else { return isOnline }
        // This drops completed transactions, even if the partition has no readers.
        if log.hasTransactions { _ = log.reader.lastStableOffset(highWatermark: result.highWatermark) }
        partition.noteChange()
        if let tail = log.tail { disk.tails.add(tail, of: partition) }
        if write != nil || !delaysCommits, let due = log.takeWriteBack() {
            let range = FileRange(disk: disk.disk, file: due.file, position: due.position, count: due.count)
            if write != nil, let tail = log.tail {
                result.writeback = .tail(.init(partition: partition, tail: tail, writeback: range))
            } else {
                result.writeback = .range(range)
            }
        }
        // A replica that was catching up may lead now, and its earlier records still need an fsync.
        if write != nil, isContinuous { return true }
        if write == nil {
            let added = Int(max(0, log.sizeBytes - before.bytes))
            unsyncedBytes += added
            if isSyncing { setSyncingBytes(syncingBytes + added, on: disk) }
        }
        if writeCaching, disk.isFlushDue(afterCaching: byteCount) { owesFlush = true }
        if delaysCommits, choice.isBypassing {
            result.awaitsRound = !isSyncing
            return true
        }
        result.needsSync = !mayWait && !isSyncing
        do {
            if mayWait, let sync = try nextSync(of: partition, loop, isAwaited: delaysCommits) {
                result.sync = sync
            }
        } catch {
            // The tail could not be written. The records stay, and commit when `TailWriter` has retried.
            if !error.isResourceShortage { result.failure = partition.failure(.disk(error)) }
        }
        return true
    }

    private mutating func journal(_ log: Log, of partition: Partition, waiter: LoopID) -> UInt64? {
        let disk = partition.disk
        guard let journal = disk.journal else { return nil }
        let (bytes, isContinuous) = partition.withState {
            ($0.durable.journaledBytes, $0.durable.isContinuous)
        }
        partition.noteUnsettled()
        let byteCount = log.writtenBytes
        choice.appended(byteCount, backlog: bytes + byteCount, disk.writeBudget)
        if log.isInPlace, !choice.isBypassing,
            let write = log.journal(into: journal, isContinuous: isContinuous, waiter: waiter.bit)
        {
            return write
        }
        journal.went(besides: byteCount)
        return nil
    }

    // MARK: - fsync

    var completesSyncInMemory: Bool {
        !owesCheckpoint && log?.beginsSyncInMemory != false && log?.completesSyncInMemory != false
    }

    mutating func requestSync(of partition: Partition, _ loop: LoopID, checkpoint: Bool = false)
        throws(DiskError) -> SyncRequest?
    {
        detachIfOffline(partition)
        if checkpoint, log != nil { owesCheckpoint = true }
        return try nextSync(of: partition, loop, isAwaited: true)
    }

    mutating func complete(
        _ sync: LogSync, of partition: Partition, nextIn loop: LoopID, hasRounds: Bool = true
    ) -> Partition.Synced {
        isSyncing = false
        partition.disk.writeBudget.didSync(max(0, syncingBytes - unsyncedBytes))
        if !Canary.keepsSyncedBytes.isChosen { setSyncingBytes(0, on: partition.disk) }
        choice.syncEnded(arrivedBytes: unsyncedBytes, partition.disk.writeBudget)
        detachIfOffline(partition)
        var synced = Partition.Synced()
        guard let log else { return synced }
        defer { partition.noteChange() }
        do throws(DiskError) {
            let end = min(try log.syncCompleted(sync), log.endOffset)
            let (effects, isAwaited) = partition.withState { [writeCaching] in
                ($0.filesSynced(upTo: end), !$0.durable.isContinuous && !writeCaching || $0.hasUnsyncedCopy)
            }
            synced.wake = effects.wake
            if effects.hasBypassedJournal, !writeCaching, let journal = partition.disk.journal {
                partition.noteUnsettled()
                synced.hasJournaled = log.journalDurableEnd(end, into: journal)
            }
            synced.awaitsRound = isAwaited && hasRounds && choice.isBypassing
            synced.sync = try nextSync(of: partition, loop, isAwaited: isAwaited && !synced.awaitsRound)
        } catch {
            synced.diskError = error
        }
        return synced
    }

    private mutating func setSyncingBytes(_ count: Int, on disk: BrokerDisk) {
        if count != syncingBytes {
            disk.writeBudget.changeSyncing(by: count - exchange(&syncingBytes, with: count))
        }
    }

    /// - Parameter isAwaited: a loop waits for records that are not in the journal.
    private mutating func nextSync(of partition: Partition, _ loop: LoopID, isAwaited: Bool) throws(DiskError)
        -> SyncRequest?
    {
        let isDue = isAwaited || owesCheckpoint || owesFlush || unsyncedBytes >= Self.unsyncedBytesMax
        guard isDue, !isSyncing, let log else { return nil }
        defer { owesCheckpoint = false }
        var sync: LogSync?
        do { sync = try log.beginSync(checkpoint: owesCheckpoint) } catch {
            // A checkpoint writes indexes. Commits need not wait until there is space for them.
            guard owesCheckpoint, error.isResourceShortage || error.isReadError else { throw error }
            sync = try log.beginSync()
        }
        guard var sync else { return nil }
        sync.delaysCommits = isAwaited && delaysCommits && loop != .control
        setSyncingBytes(unsyncedBytes, on: partition.disk)
        (isSyncing, unsyncedBytes, owesFlush) = (true, 0, false)
        return SyncRequest(
            disk: partition.disk.disk, targets: sync.targets, owner: .partition(partition, sync), loop: loop)
    }
}
