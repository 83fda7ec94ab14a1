package import CommitLog
import Synchronization

/// The tails of one log directory that wait for their write.
package final class UnwrittenTails: Sendable {
    package struct Entry: Sendable {
        package let partition: Partition
        package let tail: SegmentTail
        /// To start after the write.
        package var writeback: FileRange?
    }

    /// Shared by all directories.
    package let budget: TailBudget
    private let entries: Mutex<[Entry]> = Mutex([])

    init(budget: TailBudget) { self.budget = budget }

    func add(_ tail: SegmentTail, of partition: Partition) {
        if tail.schedule() { entries.withLock { $0.append(Entry(partition: partition, tail: tail)) } }
    }

    package func take() -> [Entry] { entries.withLock { exchange(&$0, with: []) } }
}
