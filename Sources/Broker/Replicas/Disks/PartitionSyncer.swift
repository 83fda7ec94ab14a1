import BrokerRuntime
import CommitLog
import Journal
package import Partitions
package import Ports
import Synchronization
import Vocabulary

/// The control loop's fsyncs: those of single partitions, and the rounds that free space in a journal.
package final class PartitionSyncer: LoopService {
    private let loop: ControlEnvironment
    private let disks: DiskMonitor
    private var queue: PartitionSyncQueue = PartitionSyncQueue()
    /// Journal rounds that wait for fsyncs.
    private var rounds: [JournalSettling] = []

    package init(loop: ControlEnvironment, disks: DiskMonitor) {
        self.loop = loop
        self.disks = disks
    }

    var nextWake: Instant? { queue.retryAt }

    /// Begins or completes an fsync of the partition, in the work pool.
    package func sync(_ partition: Partition, _ step: Partition.SyncStep = .begin) {
        guard let index = loop.directories.index(of: partition.disk) else {
            invariantFailed("\(partition.id) has no log directory")
        }
        queue.add((partition, step), directory: index)
    }

    func advance() {
        for work in queue.takeReady(at: loop.now) {
            loop.work.run(work, in: .maintenance(loop.directories[work.directory].disk)) { [unowned self] in
                finish(work)
            }
        }
    }

    /// - Parameter outcomes: empty if a data loop has completed an fsync that a journal round may wait for.
    package func synced(_ outcomes: [SyncOutcome]) {
        for outcome in outcomes {
            switch outcome.owner {
            case .journal(let disk, let ticket):
                if let error = outcome.error {
                    journalFailed(of: disk, error)
                } else {
                    _ = disk.journal?.ended(ticket)
                }
            case .partition(let partition, let begun):
                if let error = outcome.error {
                    disks.failed(partition.disk, error)
                } else {
                    sync(partition, .complete(begun))
                }
            case .metadataLog, .snapshot, .journalGrowth:
                invariantFailed("another loop's fsync was misrouted to the control loop")
            }
        }
        resumeJournalRounds()
    }

    private func finish(_ work: PartitionSyncWork) {
        queue.ended(work, at: loop.now)
        for (partition, synced) in work.results {
            if let error = synced.diskError { disks.failed(partition.disk, error) }
            if let next = synced.sync { loop.turn.emit(.sync(next)) }
            if synced.hasJournaled {
                loop.post(Mail(LogProgress.journalAppended(partition.disk), to: LoopID(0)))
            }
            loop.wake(synced.wake, for: partition)
        }
        resumeJournalRounds()
    }

    // MARK: - Journal rounds

    /// Fsyncs the partitions that have records in the disk's journal, and then releases that part of it.
    package func freeJournalSpace(on disk: BrokerDisk) {
        guard let index = loop.directories.index(of: disk), let journal = disk.journal,
            !loop.directories[index].isOffline, !disk.isSettling.load(ordering: .relaxed)
        else { return }
        // In this order, a concurrent append is either after the mark or in the list.
        let mark = journal.mark()
        let partitions = disk.unsettled.take().compactMap { loop.schedule.partition($0) }
        disk.isSettling.store(true, ordering: .relaxed)
        run(JournalSettling(disk, journal, mark: mark, partitions, loop.directories[index].checkpoints))
    }

    /// If only the journal's own device has failed, the directory continues without it: a last round fsyncs what
    /// the journal held, and later appends fsync their segments.
    package func journalFailed(of disk: BrokerDisk, _ error: DiskError) {
        guard let journal = disk.journal, journal.disk !== disk.disk else { return disks.failed(disk, error) }
        guard journal.abandon() else { return }
        loop.log(
            .error,
            "A journal's device failed; its log directory fsyncs segments instead, which is slower. Replace the device or unset log.journal.dirs, and restart the broker.",
            [("log.dir", disk.disk.name), ("journal.dir", journal.disk.name), ("reason", "\(error)")])
        freeJournalSpace(on: disk)
    }

    private func forgetJournal(of disk: BrokerDisk) {
        guard let directory = loop.directories.first(where: { $0.disk === disk })?.directory else { return }
        loop.work.run(in: .maintenance(disk)) {
            Result { () throws(DiskError) in try disk.disk.waitingForDescriptors(directory.forgetJournal) }
        } completion: { [unowned self] in
            guard case .failure(let error) = $0 else { return }
            disks.failed(disk, error)
            retry(on: disk) { [unowned self] in forgetJournal(of: disk) }
        }
    }

    private func retry(on disk: BrokerDisk, _ step: @escaping () -> Void) {
        loop.timers.schedule(loop.now.adding(milliseconds: 1000)) { if disk.standing != .offline { step() } }
    }

    package func resumeJournalRounds() {
        if rounds.isEmpty { return }
        rounds.removeAll { round in
            if round.disk.standing == .offline { return true }
            guard round.isSynced() else { return false }
            if let end = round.stepEnded(at: loop.now) {
                loop.timers.schedule(end) { [unowned self] in
                    if round.disk.standing != .offline { run(round) }
                }
            } else {
                run(round)
            }
            return true
        }
    }

    private func run(_ round: JournalSettling) {
        round.stepBegins(at: loop.now)
        loop.work.run(round, in: .maintenance(round.disk)) { [unowned self] in finish(round) }
    }

    private func finish(_ round: JournalSettling) {
        if let error = round.failure {
            disks.failed(round.disk, error)
            for sync in round.takeSyncs() { loop.turn.emit(.sync(sync)) }
            return retry(on: round.disk) { [unowned self] in
                round.restart()
                run(round)
            }
        }
        // The segment files may be incomplete, so the next start needs the whole journal.
        if round.disk.standing == .offline { return }
        guard round.isDone else {
            for sync in round.takeSyncs() { loop.turn.emit(.sync(sync)) }
            rounds.append(round)
            return resumeJournalRounds()
        }
        round.disk.isSettling.store(false, ordering: .relaxed)
        if round.journal.isAbandoned {
            return round.isLast ? forgetJournal(of: round.disk) : freeJournalSpace(on: round.disk)
        }
        guard let (write, ticket) = round.journal.release(round.mark) else { return }
        loop.turn.emit(
            .sync(
                SyncRequest(
                    disk: round.journal.disk, write: write, owner: .journal(round.disk, ticket),
                    loop: .control)))
    }
}
