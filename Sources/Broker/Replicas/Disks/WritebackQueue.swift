import CommitLog
import Metadata
import Partitions
import Ports
import Vocabulary

/// The growing logs of one directory, in the order in which their dirty pages are to be written back.
///
/// Appends start the writeback of a fast log. Many slow ones would leave theirs to the kernel, which writes half a
/// minute of them at once.
struct WritebackQueue {
    private final class Entry {
        let partition: Partition
        var cursor: WritebackCursor = WritebackCursor()
        var grewAt: Instant?

        init(_ partition: Partition) { self.partition = partition }
    }

    /// Longer than a changed log takes to be reported again.
    static let idleAfterMs: Int64 = 10_000

    private var members: Set<TopicIDPartition> = []
    private var growing: [Entry] = []
    private var due: ArraySlice<Entry> = []

    var dueCount: Int { due.count }

    mutating func add(_ partition: Partition) {
        if members.insert(partition.key).inserted { growing.append(Entry(partition)) }
    }

    /// Finds the logs that are due, and forgets the idle ones.
    mutating func survey(at now: Instant) {
        for entry in exchange(&growing, with: []) {
            if entry.cursor.advance(in: entry.partition.reader) { entry.grewAt = now }
            if entry.cursor.isDue {
                due.append(entry)
            } else if let grewAt = entry.grewAt, now.milliseconds(since: grewAt) < Self.idleAfterMs {
                growing.append(entry)
            } else {
                members.remove(entry.partition.key)
            }
        }
    }

    mutating func take(_ count: Int, on disk: any Disk, at now: Instant) -> [FileRange] {
        defer { due.removeFirst(count) }
        growing += due.prefix(count)
        return due.prefix(count).compactMap { entry in
            if entry.cursor.advance(in: entry.partition.reader) { entry.grewAt = now }
            return entry.cursor.take().map {
                FileRange(disk: disk, file: $0.file, position: $0.range.lowerBound, count: $0.range.count)
            }
        }
    }
}
