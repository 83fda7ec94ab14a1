import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Synchronization
import Vocabulary

/// Runs the start's `LogOpenJob`s in parallel, and makes the recovered records durable. Otherwise the first
/// client would see the high watermark go backward.
struct LogRecovery {
    private typealias Logs = [(partition: TopicPartition, topicID: TopicID)]

    private struct PendingSync: Sendable {
        let job: Int
        let log: Log
        let sync: LogSync
    }

    /// Above this many logs on one disk, one sync of the whole file system is faster.
    private static let syncAllAbove: Int = 64

    let loop: ControlEnvironment
    let disks: DiskMonitor
    let inParallel: ParallelFor

    func run(_ jobs: [LogOpenJob]) -> OpenedLogs {
        let (directories, now) = (loop.directories, loop.turn.now.timestamp)
        // The checkpoints forget all other logs, before a new topic can reuse one of their names.
        let checkpoints = directories.map { $0.directory?.checkpoints }
        for (store, logs) in zip(checkpoints, logsByDirectory(jobs) { _ in true }) { store?.keep(only: logs) }
        let results = OpenedLogs(count: jobs.count)
        let failures = Failures()
        inParallel(jobs.count + checkpoints.count) { index in
            if index >= jobs.count {
                guard
                    let error = Self.failure(of: { () throws(DiskError) in
                        try checkpoints[index - jobs.count]?.begin()
                    })
                else { return }
                failures.byDirectory.withLock { $0[index - jobs.count] = error }
            } else if jobs[index].directory != nil {
                results.set(index, jobs[index].run(now: now))
            }
        }
        for index in directories.indices {
            if let error = failures.byDirectory.withLock({ $0[index] }) {
                disks.failed(directories[index].disk, error)
            }
        }
        // Until the broker serves, the controller may not know of logs that end below their high watermarks.
        for directory in directories {
            directory.checkpoints?.keepHighWatermarks(!loop.broker.config.quorum.isAlone)
        }
        sync(jobs, results)
        recordDurableDirectories(jobs, results)
        return results
    }

    private final class Failures: Sendable { let byDirectory: Mutex<[Int: DiskError]> = Mutex([:]) }

    private func logsByDirectory(_ jobs: [LogOpenJob], where isIncluded: (Int) -> Bool) -> [Logs] {
        var logs = [Logs](repeating: [], count: loop.directories.count)
        for (index, job) in jobs.enumerated() {
            if let directory = job.directory, isIncluded(index) {
                logs[directory].append((job.id, job.topicID))
            }
        }
        return logs
    }

    private func sync(_ jobs: [LogOpenJob], _ results: OpenedLogs) {
        var byDirectory = [[PendingSync]](repeating: [], count: loop.directories.count)
        for (index, job) in jobs.enumerated() where !job.config.writeCaching {
            guard let directory = job.directory, let log = results.log(index),
                log.syncedOffset < log.endOffset
            else { continue }
            do throws(DiskError) {
                if let sync = try log.beginSync() {
                    byDirectory[directory].append(PendingSync(job: index, log: log, sync: sync))
                }
            } catch {
                results.set(index, .failed(.disk(error)))
            }
        }
        for (directory, pending) in zip(loop.directories, byDirectory) where !pending.isEmpty {
            let disk = directory.disk.disk
            if pending.count > Self.syncAllAbove, disk.isSyncAllReliable {
                let failure = Self.failure { () throws(DiskError) in try disk.syncAll() }
                for entry in pending { Self.complete(entry, failure, results) }
                continue
            }
            inParallel(pending.count) { index in
                let failure = Self.failure { () throws(DiskError) in
                    for target in pending[index].sync.targets { try disk.sync(target) }
                }
                Self.complete(pending[index], failure, results)
            }
        }
    }

    /// One write per directory, for the logs that have just become durable.
    private func recordDurableDirectories(_ jobs: [LogOpenJob], _ results: OpenedLogs) {
        let durable = logsByDirectory(jobs) { !jobs[$0].wasInPlace && results.log($0)?.isInPlace == true }
        for (directory, logs) in zip(loop.directories, durable) where !logs.isEmpty {
            let error = Self.failure { () throws(DiskError) in
                try directory.directory?.checkpoints.noteInPlace(logs)
            }
            if let error, !error.isResourceShortage { disks.failed(directory.disk, error) }
        }
    }

    private static func complete(_ pending: PendingSync, _ syncFailure: DiskError?, _ results: OpenedLogs) {
        let error =
            syncFailure ?? failure { () throws(DiskError) in _ = try pending.log.syncCompleted(pending.sync) }
        if let error { results.set(pending.job, .failed(.disk(error))) }
    }

    private static func failure(of operation: () throws(DiskError) -> Void) -> DiskError? {
        do throws(DiskError) { try operation() } catch { return error }
        return nil
    }
}
