import BrokerRuntime
import CommitLog
package import Partitions
import Ports
import Vocabulary

/// Writes tails to their segments in the work pool: each when it is large, and all of them periodically or when
/// their budget runs low. A log directory runs one batch at a time at a low priority. If that falls behind, several
/// run beside it at the priority of appends, which would otherwise have to do the writing.
package final class TailWriter {
    private struct Queue {
        var waiting: [UnwrittenTails.Entry] = []
        /// These lacked space or a descriptor, and are retried at the next tick.
        var failed: [UnwrittenTails.Entry] = []
        var running: Int = 0
    }

    /// From this many tails that wait for a running batch, or with a low budget, one writer is too few.
    private static let backlogMin: Int = 4

    private let loop: ControlEnvironment
    private let disks: DiskMonitor
    private let syncer: PartitionSyncer
    private var queues: [Queue]
    private var lastRound: Instant

    package init(loop: ControlEnvironment, disks: DiskMonitor, syncer: PartitionSyncer) {
        (self.loop, self.disks, self.syncer, lastRound) = (loop, disks, syncer, loop.now)
        queues = Array(repeating: Queue(), count: loop.directories.count)
    }

    package func write(_ entry: UnwrittenTails.Entry) {
        guard let index = loop.directories.index(of: entry.partition.disk) else {
            invariantFailed("\(entry.partition.id) has no log directory")
        }
        add([entry], to: index)
    }

    package func writeAll() {
        lastRound = loop.now
        for (index, directory) in loop.directories.enumerated() {
            add(directory.disk.tails.take(), to: index)
        }
    }

    package func tick() {
        for index in queues.indices { add(exchange(&queues[index].failed, with: []), to: index) }
        if loop.now >= lastRound.adding(milliseconds: loop.broker.config.tailWriteIntervalMs) { writeAll() }
    }

    private func add(_ entries: [UnwrittenTails.Entry], to index: Int) {
        queues[index].waiting += entries
        // The next start replays the journal.
        if loop.directories[index].isOffline { queues[index].waiting = [] }
        let disk = loop.directories[index].disk
        while !queues[index].waiting.isEmpty, queues[index].running < WorkPlace.tailWritersMax {
            let (waiting, running) = (queues[index].waiting.count, queues[index].running)
            if disk.tails.budget.isLow || running > 0 && waiting >= Self.backlogMin {
                let share = max(Self.backlogMin, waiting / (WorkPlace.tailWritersMax - running))
                start(min(waiting, share), of: index, in: .appends(disk))
            } else if running == 0 {
                start(waiting, of: index, in: .maintenance(disk))
            } else {
                return
            }
        }
    }

    private func start(_ count: Int, of index: Int, in place: WorkPlace) {
        let batch = TailWrites(Array(queues[index].waiting.prefix(count)))
        queues[index].waiting.removeFirst(count)
        queues[index].running += 1
        loop.work.run(batch, in: place) { [unowned self] in
            queues[index].running -= 1
            for (entry, error) in zip(batch.entries, batch.errors) { finish(entry, error, in: index) }
            loop.directories[index].disk.tails.budget.pressureHandled()
            add([], to: index)
        }
    }

    private func finish(_ entry: UnwrittenTails.Entry, _ error: DiskError?, in index: Int) {
        guard entry.partition.offlineReason == nil else { return }
        if let error {
            disks.failed(entry.partition.disk, error)
            if error.isResourceShortage, entry.tail.schedule() { queues[index].failed.append(entry) }
            return
        }
        if let range = entry.writeback { loop.turn.emit(.writeBack(range)) }
        if entry.tail.takeFailure() { syncer.sync(entry.partition) }
    }
}

private final class TailWrites: Work, @unchecked Sendable {
    private static let tailsPerStep: Int = 16

    let entries: [UnwrittenTails.Entry]
    private(set) var errors: [DiskError?] = []

    init(_ entries: [UnwrittenTails.Entry]) { self.entries = entries }

    func step() -> Bool {
        for entry in entries[errors.count...].prefix(Self.tailsPerStep) {
            entry.tail.unschedule()
            do {
                try entry.tail.flush()
                errors.append(nil)
            } catch {
                errors.append(error)
            }
        }
        return errors.count < entries.count
    }
}
