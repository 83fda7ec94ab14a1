import BrokerRuntime
package import CommitLog
import Journal
package import Partitions
import Ports
package import Requests
import Synchronization
package import Vocabulary

/// A part of a data loop that waits for partitions, other than through `PartitionWriter.awaitCommit`.
package protocol PartitionObserver: AnyObject {
    /// False while no partition concerns it.
    var isObserving: Bool { get }

    /// The high watermark or the durable offset has moved, or the replica's role has changed.
    func partitionAdvanced(_ partition: Partition)
    /// A requirement, so that the loop runs without a dynamic call for each partition.
    func partitionsAdvanced(_ partitions: [Partition])
    /// The logs have new records for followers.
    func logsGrew(_ partitions: [Partition])
}

extension PartitionObserver {
    package func partitionsAdvanced(_ partitions: [Partition]) {
        guard isObserving else { return }
        for partition in partitions { partitionAdvanced(partition) }
    }

    package func logsGrew(_ partitions: [Partition]) {}
}

/// A data loop's only way to write to a partition: it appends, starts the fsync, reports disk failures, waits
/// for the commit and wakes the readers on all loops.
///
/// What could make the loop wait for a disk while it has other work goes through the `DiskQueue` of its directory.
///
/// Wake-ups are deferred to the end of the host's call. No waiter runs inside an append, and a follower gets
/// everything from one call in one response.
package final class PartitionWriter {
    /// Partitions by the index of the loop to notify.
    private struct WakeUps {
        private(set) var loops: UInt64 = 0
        private var partitions: [WorkList<Partition>] = Array(repeating: WorkList(), count: LoopID.countMax)

        mutating func add(_ partition: Partition, for mask: UInt64) {
            loops |= mask
            var rest = mask
            while rest != 0 {
                partitions[rest.trailingZeroBitCount].append(partition)
                rest &= rest - 1
            }
        }

        mutating func take(for loop: LoopID) -> [Partition] {
            if loops & loop.bit == 0 { return [] }
            loops &= ~loop.bit
            return partitions[loop.index].take()
        }

        var firstLoop: LoopID? { loops == 0 ? nil : LoopID(loops.trailingZeroBitCount) }
    }

    private struct Observer { unowned(unsafe) let value: any PartitionObserver }

    private static let syncRetryMs: Int64 = 1000

    private let loop: LoopEnvironment
    private let commits: CommitWaits
    private lazy var journals: JournalWriter = JournalWriter(loop: loop) { [unowned self] in
        requestSync(of: $0)
    }
    private lazy var appends: AppendQueues = AppendQueues(loop: loop, writer: self)
    private let rounds: FsyncRounds
    private var diskQueues: [DiskQueue] = []
    /// A disk queue may have a job to start.
    private var hasDiskJobs: Bool = false
    /// The journal had written the latest append before this loop learned of it.
    private var isLastAppendDurable: Bool = false
    private var observers: [Observer] = []
    private var advanced: WakeUps = WakeUps()
    private var grown: WakeUps = WakeUps()

    package init(loop: LoopEnvironment) {
        self.loop = loop
        commits = CommitWaits(loop: loop)
        rounds = FsyncRounds(loop: loop)
    }

    package func addObserver(_ observer: any PartitionObserver) {
        observers.append(Observer(value: observer))
    }

    // MARK: - Appending

    /// Appends batches to a partition that this broker leads, without copying them first. Unless the result has a
    /// failure, each item holds its own outcome.
    /// - Returns: nil if they would have to wait, and need a `QueuedAppend`.
    package func appendOnLoop(_ items: inout [AppendItem], to partition: Partition, awaitsCommit: Bool)
        -> Partition.Appended?
    {
        guard !appends.contains(partition),
            let appended = partition.appendOnLoop(
                &items, in: nil, awaits: awaitsCommit, loop: loop.id, now: loop.turn.now.timestamp)
        else { return nil }
        complete(appended, on: partition, byteCount: items.reduce(0) { $0 + $1.bytes.count }, isLate: false)
        return appended
    }

    /// Completes within this call if the append need not wait.
    package func append(_ append: QueuedAppend, to partition: Partition) {
        appends.add(append, to: partition)
    }

    /// Whether an append of this loop to the leader replica has not completed.
    package func isAppending(to partition: Partition) -> Bool { appends.contains(partition) }

    /// Whether the disk hangs, and enough records already wait for it.
    package func isBacklogged(_ disk: BrokerDisk) -> Bool { queue(of: disk).isFull && queue(of: disk).isHung }

    func queue(of disk: BrokerDisk) -> DiskQueue {
        if let known = diskQueues.first(where: { $0.disk === disk }) { return known }
        diskQueues.append(DiskQueue(disk, loop: loop) { [unowned self] in hasDiskJobs = true })
        return diskQueues[diskQueues.count - 1]
    }

    /// Must follow every append.
    /// - Parameter isLate: it ran on another thread, so the wake-ups for its records may have arrived before it.
    func complete(_ appended: Partition.Appended, on partition: Partition, byteCount: Int, isLate: Bool) {
        if let error = appended.failure?.diskError { loop.diskFailed(partition.disk, error) }
        // A failure after the write, such as one to begin the fsync, leaves the records in the journal.
        if appended.failure == nil || appended.journalWrite != nil {
            partition.disk.took(byteCount)
            if partition.disk.journal != nil {
                journals.add(partition, appended)
            }
        }
        if let sync = appended.sync { loop.turn.emit(.sync(sync)) }
        if appended.journalWrite == nil, case .range(let range) = appended.writeback {
            loop.turn.emit(.writeBack(range))
        }
        grown.add(partition, for: appended.followers)
        advanced.add(partition, for: appended.wake | (isLate ? loop.id.bit : 0))
        if appended.needsSync { requestSync(of: partition) }
        if appended.awaitsRound { rounds.add(partition) }
        isLastAppendDurable = false
        if isLate, let write = appended.journalWrite, let durable = partition.disk.journal?.durableWrite,
            write <= durable
        {
            isLastAppendDurable = true
            journalWritten(partition.disk, upTo: durable)
        }
    }

    // MARK: - Waiting for the commit

    /// Waits until the high watermark reaches `end`, after an append with acks=all.
    package func awaitCommit(
        of appended: Partition.Appended, on partition: Partition, upTo end: Offset,
        _ waiter: any CommitWaiter, tag: Int, timesFsync: Bool = false
    ) {
        let fsync: CommitWaits.Fsync = appended.journalWrite.map { .journal(write: $0) } ?? .files(upTo: end)
        commits.add(
            waiter, tag: tag, on: partition, upTo: end, truncations: appended.truncations,
            fsync: timesFsync && !isLastAppendDurable ? fsync : nil)
    }

    /// Waits until the high watermark reaches `end`, for records that were appended earlier.
    package func awaitCommit(on partition: Partition, upTo end: Offset, _ waiter: any CommitWaiter, tag: Int)
    {
        commits.add(waiter, tag: tag, on: partition, upTo: end, truncations: partition.committed.truncations)
        // The commit or the loss of leadership may already have happened, and then nothing would wake this loop.
        if partition.await(by: loop.id) ?? end >= end || !partition.isLed {
            advanced.add(partition, for: loop.id.bit)
        }
    }

    /// Fails the partitions that are not committed in time. Does nothing if the waiter already has a timeout.
    package func setTimeout(of waiter: any CommitWaiter, milliseconds: Int32) {
        commits.setTimeout(of: waiter, milliseconds: milliseconds)
    }

    /// Fails everything that waits for the partition on this loop.
    package func failCommitWaits(on partition: Partition, _ code: ErrorCode, _ message: String) {
        commits.failAll(on: partition, code, message)
    }

    var commitWaitCount: Int { commits.count }

    // MARK: - Waking

    /// - Parameter loops: the mask that a method of `Partition` returned.
    package func wake(_ loops: UInt64, for partition: Partition) { advanced.add(partition, for: loops) }

    func wakeThisLoop(for partition: Partition) { wake(loop.id.bit, for: partition) }

    /// Has `logsGrew` called on these loops.
    package func wakeFollowers(_ loops: UInt64, of partition: Partition) { grown.add(partition, for: loops) }

    package var hasWakeUps: Bool { advanced.loops | grown.loops != 0 }

    package var hasLocalWakeUps: Bool { (advanced.loops | grown.loops) & loop.id.bit != 0 }

    package func runLocalWakeUps() {
        while hasLocalWakeUps {
            if advanced.loops & loop.id.bit == 0 {
                let partitions = grown.take(for: loop.id)
                for observer in observers { observer.value.logsGrew(partitions) }
            } else {
                let partitions = advanced.take(for: loop.id)
                if !commits.isEmpty {
                    for partition in partitions where commits.hasWaits(on: partition) {
                        completeCommits(on: partition)
                    }
                }
                for observer in observers { observer.value.partitionsAdvanced(partitions) }
            }
        }
    }

    package func postWakeUps() {
        while let id = grown.firstLoop { loop.post(Mail(LogProgress.grew(grown.take(for: id)), to: id)) }
        while let id = advanced.firstLoop {
            loop.post(Mail(LogProgress.advanced(advanced.take(for: id)), to: id))
        }
    }

    private func completeCommits(on partition: Partition) {
        let wasLed: Bool = partition.isLed
        // A partition that is closed for a log move still leads, and completes its commits.
        if !wasLed, let refusal = partition.refusalToWrite(inSyncMin: 0) {
            // The move takes the log as soon as it is committed, which may be before this loop is woken.
            if partition.isClosedForMove { commits.complete(on: partition, partition.committed) }
            return commits.failAll(on: partition, refusal.code, refusal.message)
        }
        let committed = partition.committed
        commits.complete(on: partition, committed)
        guard commits.hasWaits(on: partition),
            partition.await(by: loop.id) != committed.highWatermark || wasLed && !partition.isLed
        else {
            return
        }
        // Through the mailbox, so that a busy writer on another loop cannot keep this loop here.
        loop.post(Mail(LogProgress.advanced([partition]), to: loop.id))
    }

    // MARK: - fsync

    package var hasWritesToStart: Bool { journals.hasAppends || hasDiskJobs || rounds.isDue }

    /// Starts the journal writes and the file I/O for all appends since the last call.
    package func startWrites() {
        if rounds.isDue { for partition in rounds.takeDue() { beginRound(of: partition) } }
        journals.writeAll()
        if exchange(&hasDiskJobs, with: false) { for queue in diskQueues { queue.start() } }
    }

    /// The appends that a round waits for have completed, so it need not queue.
    private func beginRound(of partition: Partition) {
        guard let result = partition.requestSyncOnLoop(loop: loop.id) else {
            return requestSync(of: partition)
        }
        start(result, of: partition)
    }

    /// The fsync covers this loop's queued appends too.
    func requestSync(of partition: Partition) {
        queue(of: partition.disk).add(for: partition) { [id = loop.id] in
            Result { () throws(DiskError) in try partition.requestSync(loop: id) }
        } completion: { [unowned self] in
            start($0, of: partition)
        }
    }

    private func start(_ sync: Result<SyncRequest?, DiskError>, of partition: Partition) {
        switch sync {
        case .success(let sync): if let sync { loop.turn.emit(.sync(sync)) }
        case .failure(let error): syncFailed(of: partition, error)
        }
    }

    /// Retries after a shortage of space or descriptors: on an idle partition, no append would do so.
    private func syncFailed(of partition: Partition, _ error: DiskError) {
        loop.diskFailed(partition.disk, error)
        guard error.isResourceShortage else { return }
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.syncRetryMs)) { [unowned self] in
            requestSync(of: partition)
        }
    }

    private func complete(_ synced: Partition.Synced, on partition: Partition) {
        if let error = synced.diskError { syncFailed(of: partition, error) }
        if let next = synced.sync { loop.turn.emit(.sync(next)) }
        if synced.awaitsRound { rounds.add(partition) }
        if synced.hasJournaled { journalAppended(partition.disk) }
        if partition.disk.isSettling.load(ordering: .relaxed) { loop.post(.control(SyncsDone([]))) }
        wake(synced.wake, for: partition)
    }

    package func journalAppended(_ disk: BrokerDisk) { journals.add(disk) }

    package func journalWritten(_ disk: BrokerDisk, upTo write: UInt64) {
        for partition in journals.takeDurable(on: disk, upTo: write) {
            commits.synced(partition, by: .journal(write: write))
            wake(partition.journalWritten(upTo: write), for: partition)
        }
    }

    package func synced(_ outcome: SyncOutcome) {
        switch outcome.owner {
        case .journal(let disk, let ticket):
            if let write = journals.written(disk, ticket, outcome.error) { journalWritten(disk, upTo: write) }
        case .journalGrowth(let disk, let write): journals.grew(disk, by: write, outcome.error)
        case .partition(let partition, let sync):
            if let error = outcome.error { return loop.diskFailed(partition.disk, error) }
            commits.synced(partition, by: .files(upTo: sync.upTo))
            if let synced = partition.syncCompletedOnLoop(sync, loop: loop.id) {
                return complete(synced, on: partition)
            }
            queue(of: partition.disk).add(for: partition, isUrgent: true) { [id = loop.id] in
                partition.syncCompleted(sync, loop: id)
            } completion: { [unowned self] in
                complete($0, on: partition)
            }
        case .metadataLog, .snapshot:
            invariantFailed("a quorum fsync was misrouted to data loop \(loop.id.index)")
        }
    }
}
