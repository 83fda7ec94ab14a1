import Partitions
import Requests
package import Vocabulary

/// A request that waits until its records are committed in one or more partitions.
package protocol CommitWaiter: AnyObject {
    var commitWait: CommitWait { get set }

    /// The wait with this tag ended without a commit: it timed out, or this broker lost the partition.
    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String)

    /// Nothing is left to wait for. The waiter may be used again afterwards.
    func commitWaitEnded()
}

/// The writer's bookkeeping for one waiter, stored in the waiter to save an allocation.
package struct CommitWait {
    /// Nil where the wait has ended.
    fileprivate var slots: [(partition: Partition, tag: Int)?] = []
    fileprivate var openCount: Int = 0
    /// Changes at a timeout, which leaves the waiter's entries in their queues.
    fileprivate var generation: Int = 0
    fileprivate var timer: LoopTimers.Timer?

    package init() {}

    package var isWaiting: Bool { openCount > 0 }
}

/// One loop's commit waits, by partition.
final class CommitWaits {
    private struct Entry {
        let waiter: any CommitWaiter
        let slot: Int
        let generation: Int
        let end: Offset
        /// After a truncation, the offsets below `end` may hold another leader's records.
        let truncations: Int

        var hasTimedOut: Bool { waiter.commitWait.generation != generation }
    }

    private struct Queue {
        /// Sorted by truncations, then by end offset.
        var entries: [Entry] = []
        var timedOutCount: Int = 0
    }

    private let loop: LoopEnvironment
    private var queues: [ObjectIdentifier: Queue] = [:]

    init(loop: LoopEnvironment) { self.loop = loop }

    var count: Int { queues.values.reduce(0) { $0 + $1.entries.count - $1.timedOutCount } }

    func hasWaits(on partition: Partition) -> Bool {
        !queues.isEmpty && queues[ObjectIdentifier(partition)] != nil
    }

    func add(
        _ waiter: any CommitWaiter, tag: Int, on partition: Partition, upTo end: Offset, truncations: Int
    ) {
        let (slot, generation) = waiter.commitWait.open(partition, tag: tag)
        let entry = Entry(
            waiter: waiter, slot: slot, generation: generation, end: end, truncations: truncations)
        Self.insert(entry, into: &queues[ObjectIdentifier(partition), default: Queue()].entries)
    }

    /// An entry for new records belongs at the end, so the search starts there.
    private static func insert(_ entry: Entry, into entries: inout [Entry]) {
        let previous = entries.lastIndex { ($0.truncations, $0.end) <= (entry.truncations, entry.end) }
        entries.insert(entry, at: (previous ?? -1) + 1)
    }

    func setTimeout(of waiter: any CommitWaiter, milliseconds: Int32) {
        guard waiter.commitWait.needsTimer else { return }
        let deadline = loop.now.adding(milliseconds: Int64(max(0, milliseconds)))
        waiter.commitWait.timer = loop.timers.schedule(at: deadline) { [unowned self] in
            timeOut(waiter, after: milliseconds)
        }
    }

    func complete(on partition: Partition, _ committed: Partition.Committed) {
        let ended = take(on: partition) {
            $0.end <= committed.highWatermark || $0.truncations != committed.cuts
        }
        for entry in ended {
            let isTruncated = entry.truncations != committed.cuts
            end(
                entry,
                failure: isTruncated
                    ? (.notLeaderOrFollower, "the leader of \(partition.id) has changed") : nil)
        }
    }

    func failAll(on partition: Partition, _ code: ErrorCode, _ message: String) {
        for entry in take(on: partition, while: { _ in true }) { end(entry, failure: (code, message)) }
    }

    private func take(on partition: Partition, while hasEnded: (Entry) -> Bool) -> [Entry] {
        let key = ObjectIdentifier(partition)
        guard var queue = queues.removeValue(forKey: key) else { return [] }
        var taken = queue.entries
        if let first = queue.entries.firstIndex(where: { !hasEnded($0) }) {
            taken = Array(queue.entries[..<first])
            queue.entries.removeFirst(first)
        } else {
            queue.entries = []
        }
        if queue.timedOutCount > 0 {
            let count = taken.count
            taken.removeAll(where: \.hasTimedOut)
            queue.timedOutCount -= count - taken.count
        }
        if queue.entries.count > queue.timedOutCount { queues[key] = queue }
        return taken
    }

    private func end(_ entry: Entry, failure: (code: ErrorCode, message: String)?) {
        let waiter = entry.waiter
        let (tag, wasLast) = waiter.commitWait.close(entry.slot)
        if wasLast { loop.timers.cancel(waiter.commitWait.timer.take()) }
        if let failure { waiter.commitFailed(tag: tag, failure.code, failure.message) }
        if wasLast { waiter.commitWaitEnded() }
    }

    private func timeOut(_ waiter: any CommitWaiter, after milliseconds: Int32) {
        let open = waiter.commitWait.slots.compactMap { $0 }
        let generation = waiter.commitWait.generation + 1
        waiter.commitWait = CommitWait()
        waiter.commitWait.generation = generation
        for (partition, _) in open { queues[ObjectIdentifier(partition)]?.timedOutCount += 1 }
        for (partition, _) in open { compactQueue(ObjectIdentifier(partition)) }
        for (_, tag) in open {
            waiter.commitFailed(tag: tag, .requestTimedOut, "not committed within \(milliseconds) ms")
        }
        waiter.commitWaitEnded()
    }

    /// Removes timed-out entries once they are the majority, so that a timeout costs constant time on average.
    private func compactQueue(_ key: ObjectIdentifier) {
        guard let queue = queues[key], 2 * queue.timedOutCount > queue.entries.count else { return }
        let live = queue.entries.filter { !$0.hasTimedOut }
        queues[key] = live.isEmpty ? nil : Queue(entries: live)
    }
}

extension CommitWait {
    fileprivate var needsTimer: Bool { openCount > 0 && timer == nil }

    fileprivate mutating func open(_ partition: Partition, tag: Int) -> (slot: Int, generation: Int) {
        slots.append((partition, tag))
        openCount += 1
        return (slots.count - 1, generation)
    }

    fileprivate mutating func close(_ slot: Int) -> (tag: Int, wasLast: Bool) {
        guard let (_, tag) = slots[slot].take() else { invariantFailed("a commit wait ended twice") }
        openCount -= 1
        return (tag, openCount == 0)
    }
}
