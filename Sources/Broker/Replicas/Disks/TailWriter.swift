import BrokerRuntime
import CommitLog
package import Partitions
import Ports
import Vocabulary

/// Writes tails to their segments in the work pool: each when it is large, and all of them periodically or when
/// their budget runs low. A log directory runs one batch at a time, so that a hung disk occupies one thread.
package final class TailWriter {
    private struct Queue {
        var waiting: [UnwrittenTails.Entry] = []
        /// These lacked space or a descriptor, and are retried at the next tick.
        var failed: [UnwrittenTails.Entry] = []
        var isRunning: Bool = false
    }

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
        guard !queues[index].isRunning, !queues[index].waiting.isEmpty else { return }
        queues[index].isRunning = true
        let batch = TailWrites(exchange(&queues[index].waiting, with: []))
        loop.work.run(batch, in: .maintenance(loop.directories[index].disk)) { [unowned self] in
            queues[index].isRunning = false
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
