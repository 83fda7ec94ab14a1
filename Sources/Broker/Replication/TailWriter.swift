import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Requests
import Vocabulary

/// Has the tails of one log directory written to their segments, for one data loop: each when it is large, and all of
/// them periodically or when their budget runs low. One thread at a time does that, and starts the writeback too.
final class TailWriter {
    /// The loop does not touch it until it has returned.
    final class Batch: Work, @unchecked Sendable {
        /// The directory's other work gets a turn between steps.
        private static let tailsPerStep: Int = 16

        let entries: [UnwrittenTails.Entry]
        private(set) var errors: [DiskError?] = []

        init(_ entries: [UnwrittenTails.Entry]) { self.entries = entries }

        func step() -> Bool {
            for entry in entries.dropFirst(errors.count).prefix(Self.tailsPerStep) {
                do {
                    try entry.write()
                    errors.append(nil)
                } catch {
                    errors.append(error)
                }
            }
            return errors.count < entries.count
        }
    }

    let disk: BrokerDisk
    private unowned let loop: LoopEnvironment
    private let requestSync: (Partition) -> Void
    private var waiting: [UnwrittenTails.Entry] = []
    private var isWriting: Bool = false
    private var hasTimer: Bool = false

    init(_ disk: BrokerDisk, loop: LoopEnvironment, requestSync: @escaping (Partition) -> Void) {
        (self.disk, self.loop, self.requestSync) = (disk, loop, requestSync)
    }

    /// Must follow this loop's appends to the directory.
    func didAppend() {
        if exchange(&hasTimer, with: true) { return }
        let round = disk.tails.nextRound(after: loop.now, intervalMs: loop.broker.config.tailWriteIntervalMs)
        loop.timers.schedule(at: round) { [unowned self] in
            hasTimer = false
            waiting += disk.tails.take()
            start()
        }
    }

    func add(_ entry: UnwrittenTails.Entry) { waiting.append(entry) }

    /// Begins to write what is due, unless a batch is running.
    func start() {
        if isWriting { return }
        if disk.tails.budget.isLow { waiting += disk.tails.take() }
        // The next start replays the journal.
        if disk.standing == .offline { waiting = [] }
        if waiting.isEmpty { return }
        let batch = Batch(exchange(&waiting, with: []))
        isWriting = true
        loop.work.run(batch, in: .appends(disk)) { [unowned self] in finish(batch) }
    }

    private func finish(_ batch: Batch) {
        isWriting = false
        var hasFailed = false
        for (entry, error) in zip(batch.entries, batch.errors) where entry.partition.offlineReason == nil {
            guard let error else {
                if entry.tail.takeFailure() { requestSync(entry.partition) }
                continue
            }
            loop.diskFailed(disk, error)
            if error.isResourceShortage { disk.tails.add(entry.tail, of: entry.partition) }
            hasFailed = true
        }
        // Without space or a descriptor, a retry at once would spin.
        if hasFailed { didAppend() } else { start() }
    }
}
