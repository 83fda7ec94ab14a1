package import CommitLog
package import Journal
package import Ports
package import Synchronization
package import Vocabulary

/// One log directory as the loops see it: whether it may be written.
package final class BrokerDisk: Sendable {
    /// How it fares. `open` ⇄ `throttled` ⇄ `full` as its free space goes down and up; `offline` is for good.
    package enum Standing: UInt8, Sendable {
        case open, throttled, full, offline
    }

    package let disk: any Disk
    /// Its `directory.id` in `meta.properties`.
    package let directoryID: UUID128
    /// Its partitions that the upkeep has to look at.
    package let changes = ChangeList()
    /// What makes appends durable; nil: each partition's files are synced.
    package let journal: Journal?
    package let tails: UnwrittenTails
    /// Nil if the directory could not be opened.
    package let savedTails: SavedTails?
    /// Nil if the directory could not be opened.
    package let closedLogs: ClosedLogTable?
    /// The broker has no other directory, not even for its metadata log. When this one hangs, a loop has no other work.
    package let isOnlyDirectory: Bool
    package let preallocations: Preallocations
    package let unopenable = UnopenableLogs()
    package let journalSyncs = JournalSyncTimes()
    package let fsyncs = FsyncActivity()
    package let writeBudget: WriteBudget
    /// Its leader replicas that have begun to wait for followers.
    package let awaitingCommit = ChangeList()
    /// Its partitions whose files must be synced before the journal may let go of what it has.
    package let unsettled = ChangeList()
    /// The control loop waits for syncs of these, whoever asked for them.
    package let isSettling = Atomic(false)
    private let raw: Atomic<UInt8>
    private let availableBytes = Atomic<Int64>(.max)
    private let spareBytesMin = Atomic<Int64>(0)
    private let cachedBytes = Atomic<Int>(0)

    package init(
        disk: any Disk, directoryID: UUID128, journal: Journal? = nil, savedTails: SavedTails? = nil, tailBudget: TailBudget? = nil,
        closedLogs: ClosedLogTable? = nil, space: ReservedSpace? = nil, isOnlyDirectory: Bool = false,
        writeBudget: WriteBudget = WriteBudget()
    ) {
        self.writeBudget = writeBudget
        self.isOnlyDirectory = isOnlyDirectory
        preallocations = Preallocations(space)
        self.closedLogs = closedLogs
        tails = UnwrittenTails(budget: tailBudget ?? TailBudget(bytesMax: 0))
        self.savedTails = savedTails
        self.disk = disk
        self.journal = journal
        self.directoryID = directoryID
        raw = Atomic(Standing.open.rawValue)
    }

    /// Breaks the reference cycles with its partitions, for a process that outlives the broker.
    package func forgetPartitions() {
        preallocations.forgetAll()
        _ = (tails.take(), unopenable.take())
    }

    package var standing: Standing { Standing(rawValue: raw.load(ordering: .relaxed))! }
    /// The names of the saved tails that wait for the operator.
    package var unresolvedTails: [String] { savedTails?.unresolved ?? [] }
    /// Bytes free when it was last looked at, less what was written since.
    package var available: Int64 { availableBytes.load(ordering: .relaxed) }

    /// A tenth of it is free, or 32 GiB. Records that are past their retention may then be kept.
    package var hasSpareSpace: Bool { standing == .open && available >= spareBytesMin.load(ordering: .relaxed) }

    package func set(totalBytes: Int64) { spareBytesMin.store(min(totalBytes / 10, 32 << 30), ordering: .relaxed) }

    /// Nil if appends must write their segments at once. On a disk that is low on space, producers then get the error.
    var tailBudget: TailBudget? {
        let budget = tails.budget
        return budget.bytesMax > 0 && standing == .open && available / 2 > budget.bytesMax ? budget : nil
    }

    /// Coordinators may use most of `log.dir.min.free.bytes`, so that consumers can drain a full disk. The rest is for the metadata log.
    package func hasRoomForCoordinators(minFreeBytes: Int64) -> Bool { available > min(minFreeBytes / 4, 64 << 20) }

    /// Bytes were written: between two looks a fast producer could fill what is left unseen.
    package func took(_ bytes: Int) { availableBytes.subtract(Int64(bytes), ordering: .relaxed) }

    /// True once in 8 MiB of cached writes, and their log is then fsynced. Writeback only fills the device's own cache, and
    /// flushing much of that at once blocks its reads.
    func isFlushDue(afterCaching byteCount: Int) -> Bool {
        let (old, new) = cachedBytes.wrappingAdd(byteCount, ordering: .relaxed)
        return old >> 23 != new >> 23
    }

    var undurableBytes: Int { writeBudget.syncingBytes + (journal?.undurableBytes ?? 0) }
    var writtenBytes: Int64 { writeBudget.syncedBytes + (journal?.writtenBytes ?? 0) }

    /// See `WriteBudget.isFull`.
    package func holdsWrites(isCached: Bool) -> Bool {
        writeBudget.isFull(journalBytes: journal?.undurableBytes ?? 0, isCached: isCached) && standing != .offline
    }

    /// - Returns: false when nothing changed: it stands so already, or is offline for good.
    package func set(_ standing: Standing, available: Int64? = nil) -> Bool {
        if let available { availableBytes.store(available, ordering: .relaxed) }
        while true {
            let old = raw.load(ordering: .relaxed)
            if old == standing.rawValue || old == Standing.offline.rawValue { return false }
            if raw.compareExchange(expected: old, desired: standing.rawValue, ordering: .relaxed).exchanged { return true }
        }
    }
}
