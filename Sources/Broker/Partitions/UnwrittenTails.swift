package import CommitLog
package import Ports
import Synchronization
package import Vocabulary

/// The tails of one log directory that wait for their write.
package final class UnwrittenTails: Sendable {
    package struct Entry: Sendable {
        package let partition: Partition
        package let tail: SegmentTail
        /// If set, only this range is written, and its writeback starts.
        package var writeback: FileRange?

        /// Blocks on the disk.
        package func write() throws(DiskError) {
            guard let range = writeback else {
                tail.unschedule()
                return try tail.flush()
            }
            try tail.flush(upTo: range.position + Int64(range.count))
            range.disk.startWriteBack(range.file, at: range.position, count: range.count)
        }
    }

    /// Shared by all directories.
    package let budget: TailBudget
    private let entries: Mutex<[Entry]> = Mutex([])
    private let round: Mutex<Instant> = Mutex(Instant(nanoseconds: .min))

    init(budget: TailBudget) { self.budget = budget }

    package func add(_ tail: SegmentTail, of partition: Partition) {
        if tail.schedule() { entries.withLock { $0.append(Entry(partition: partition, tail: tail)) } }
    }

    /// When all tails are written next. The loops agree on it, or each would write the others' tails early.
    package func nextRound(after now: Instant, intervalMs: Int64) -> Instant {
        round.withLock { round in
            if round <= now { round = now.adding(milliseconds: intervalMs) }
            return round
        }
    }

    package func take() -> [Entry] { entries.withLock { exchange(&$0, with: []) } }
}
