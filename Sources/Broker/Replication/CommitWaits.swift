import BrokerRuntime
import Metadata
import Partitions
import Requests
import Synchronization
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
    package fileprivate(set) var timing: CommitTiming = CommitTiming()

    package init() {}

    package var isWaiting: Bool { openCount > 0 }
}

/// One loop's commit waits, by partition.
final class CommitWaits {
    /// What makes an entry's records durable on the leader.
    enum Fsync {
        case journal(write: UInt64)
        case files(upTo: Offset)

        func covers(_ other: Fsync) -> Bool {
            switch (self, other) {
            case (.journal(let done), .journal(let write)): write <= done
            case (.files(let done), .files(let end)): end <= done
            default: false
            }
        }
    }

    private struct Entry {
        let waiter: any CommitWaiter
        let slot: Int
        let generation: Int
        let end: Offset
        /// After a truncation, the offsets below `end` may hold another leader's records.
        let truncations: Int
        /// Nil once it has completed, or if it is not timed.
        var fsync: Fsync?

        var hasTimedOut: Bool { waiter.commitWait.generation != generation }
    }

    private struct Queue {
        /// Sorted by truncations, then by end offset.
        var entries: [Entry] = []
        var timedOutCount: Int = 0
    }

    private let loop: LoopEnvironment
    private var ended: WorkList<Entry> = WorkList()
    /// Empty arrays for new queues.
    private var spares: [[Entry]] = []
    private var queues: [ObjectKey: Queue] = [:]

    init(loop: LoopEnvironment) { self.loop = loop }

    var count: Int { queues.values.reduce(0) { $0 + $1.entries.count - $1.timedOutCount } }

    var isEmpty: Bool { queues.isEmpty }

    func hasWaits(on partition: Partition) -> Bool {
        !queues.isEmpty && queues[ObjectKey(partition)] != nil
    }

    func add(
        _ waiter: any CommitWaiter, tag: Int, on partition: Partition, upTo end: Offset, truncations: Int,
        fsync: Fsync? = nil
    ) {
        let (slot, generation) = waiter.commitWait.open(
            partition, tag: tag, at: loop.now, awaitsFsync: fsync != nil)
        let entry = Entry(
            waiter: waiter, slot: slot, generation: generation, end: end, truncations: truncations,
            fsync: fsync)
        Self.insert(
            entry,
            into: &queues[ObjectKey(partition), default: Queue(entries: spares.popLast() ?? [])].entries)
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

    /// Visits only the newest entries, so those that wait for a slow follower cost nothing.
    func synced(_ partition: Partition, by done: Fsync) {
        guard !queues.isEmpty, let index = queues.index(forKey: ObjectKey(partition)) else { return }
        Self.mark(&queues.values[index].entries, syncedBy: done, loop)
    }

    private static func mark(_ entries: inout [Entry], syncedBy done: Fsync, _ loop: LoopEnvironment) {
        for index in entries.indices.reversed() {
            guard let fsync = entries[index].fsync else { return }
            guard done.covers(fsync) else { continue }
            let waiter = entries[index].waiter
            entries[index].fsync = nil
            waiter.commitWait.timing.synced(at: loop.now)
            if case .files = done, let start = waiter.commitWait.timing.appendedAt {
                loop.broker.metrics.fileSyncWaitNanoseconds.store(loop.now - start, ordering: .relaxed)
            }
        }
    }

    /// A file's fsync reports only to the loop that began it. The others assume the broker's last measured wait.
    @inline(never)
    private func estimateFsync(of waiter: any CommitWaiter, on partition: Partition) {
        guard let start = waiter.commitWait.timing.appendedAt,
            let state = loop.topology.image.partitions[partition.key], state.isr.count > 1
        else { return }
        let wait = loop.broker.metrics.fileSyncWaitNanoseconds.load(ordering: .relaxed)
        waiter.commitWait.timing.synced(at: Instant(nanoseconds: start.nanoseconds + wait))
    }

    func complete(on partition: Partition, _ committed: Partition.Committed) {
        let ended = take(on: partition) {
            $0.end <= committed.highWatermark || $0.truncations != committed.truncations
        }
        for entry in ended {
            switch entry.fsync {
            case nil: break
            case .journal: entry.waiter.commitWait.timing.synced(at: loop.now)
            case .files: estimateFsync(of: entry.waiter, on: partition)
            }
            let isTruncated = entry.truncations != committed.truncations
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
        guard let index = queues.index(forKey: ObjectKey(partition)) else { return [] }
        var count = 0
        let timedOutCount = queues.values[index].timedOutCount
        var live = 0
        for entry in queues.values[index].entries {
            guard hasEnded(entry) else { break }
            count += 1
            if timedOutCount > 0, entry.hasTimedOut { continue }
            ended.append(entry)
            live += 1
        }
        queues.values[index].entries.removeFirst(count)
        queues.values[index].timedOutCount -= count - live
        if queues.values[index].entries.count == queues.values[index].timedOutCount {
            let entries = queues.remove(at: index).value.entries
            if entries.isEmpty, entries.capacity <= 16, spares.count < 256 { spares.append(entries) }
        }
        return ended.take()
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
        let (generation, timing) = (waiter.commitWait.generation + 1, waiter.commitWait.timing)
        waiter.commitWait = CommitWait()
        waiter.commitWait.generation = generation
        waiter.commitWait.timing = timing
        for (partition, _) in open { queues[ObjectKey(partition)]?.timedOutCount += 1 }
        for (partition, _) in open { compactQueue(ObjectKey(partition)) }
        for (_, tag) in open {
            waiter.commitFailed(tag: tag, .requestTimedOut, "not committed within \(milliseconds) ms")
        }
        waiter.commitWaitEnded()
    }

    /// Removes timed-out entries once they are the majority, so that a timeout costs constant time on average.
    private func compactQueue(_ key: ObjectKey) {
        guard let queue = queues[key], 2 * queue.timedOutCount > queue.entries.count else { return }
        let live = queue.entries.filter { !$0.hasTimedOut }
        queues[key] = live.isEmpty ? nil : Queue(entries: live)
    }
}

extension CommitWait {
    fileprivate var needsTimer: Bool { openCount > 0 && timer == nil }

    fileprivate mutating func open(_ partition: Partition, tag: Int, at now: Instant, awaitsFsync: Bool) -> (
        slot: Int, generation: Int
    ) {
        timing.appended(at: now, awaitsFsync: awaitsFsync)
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
