import CommitLog
import Loops
import Metadata
import Partitions
import Ports
import RemoteLog
import Vocabulary

/// Restores the elected replicas that lack uploaded records, after a cluster restore or an unclean election, and then
/// lets them lead. Otherwise they would write other records at the same offsets.
final class LogDownloader {
    private struct Task {
        let partition: Partition
        let epoch: LeaderEpoch
        /// Continues after a failed request.
        var download: (source: RemoteLogState, progress: LogDownload)?
        var failures: Int = 0
    }

    private static let downloadsMax: Int = 16
    /// Downloads of more bytes go last.
    private static let smallBytes: Int64 = 16 << 20
    private static let retryMaxMs: Int64 = 2000

    private let loop: ControlEnvironment
    private let roles: ReplicaRoles
    private let disks: DiskMonitor
    private var current: [TopicIDPartition: Task] = [:]
    private var queues: (small: ArraySlice<Task>, large: ArraySlice<Task>) = ([], [])
    private var runningCount: Int = 0
    private var failureLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment, roles: ReplicaRoles, disks: DiskMonitor) {
        (self.loop, self.roles, self.disks) = (loop, roles, disks)
    }

    var count: Int { current.count }

    func add(_ partition: Partition) {
        let task = Task(partition: partition, epoch: partition.leaderEpoch)
        guard !isListed(task), let log = partition.tier.log else { return }
        current[partition.key] = task
        if log.manifest != nil, partition.logEnd > 0 || log.restoredEnd < log.end {
            loop.log(
                .warning, "An elected replica lacks uploaded records; restoring it from the object store.",
                partition.id.logFields + [
                    ("log.end.offset", "\(partition.logEnd)"), ("remote.end.offset", "\(log.end)"),
                ])
        }
        enqueue(task)
    }

    private func isListed(_ task: Task) -> Bool {
        current[task.partition.key].map { $0.partition === task.partition && $0.epoch == task.epoch } ?? false
    }

    private func enqueue(_ task: Task) {
        let isLarge =
            task.partition.tier.log?.manifest.map { $0.isBackup && $0.byteCount > Self.smallBytes } ?? false
        if isLarge { queues.large.append(task) } else { queues.small.append(task) }
        startDownloads()
    }

    private func startDownloads() {
        while runningCount < Self.downloadsMax,
            var task = queues.small.popFirst()
                ?? (runningCount < Self.downloadsMax / 2 ? queues.large.popFirst() : nil)
        {
            let (partition, log) = (task.partition, task.partition.tier.log ?? RemoteLogState())
            guard partition.tier.isRestoring, partition.leaderEpoch == task.epoch else {
                if isListed(task) { current[partition.key] = nil }
                continue
            }
            if task.download?.source != log {
                task.download = (
                    log, LogDownload(partition, epoch: task.epoch, from: log, now: loop.turn.now.timestamp)
                )
            }
            runningCount += 1
            loop.remote.run(task.download!.progress.run) { [unowned self, task] result in
                runningCount -= 1
                if case .failure(let error) = result { retry(task, after: error) } else { finish(task) }
                startDownloads()
            }
        }
    }

    private func finish(_ task: Task) {
        guard isListed(task) else { return }
        current[task.partition.key] = nil
        task.partition.tier.endRestore(in: task.epoch)
        if let state = loop.image.partitions[task.partition.key] { roles.assign(state, to: task.partition) }
    }

    @_optimize(none)
    private func retry(_ task: Task, after error: RemoteError) {
        var task = task
        task.failures += 1
        if case .local = error { task.download = nil }
        if case .local(.disk(let cause)) = error { disks.failed(task.partition.disk, cause) }
        if task.failures > 1, failureLine.occurred(at: loop.now) != nil {
            loop.log(
                .error,
                "Cannot restore a partition from the object store, and it takes no writes until then. To give up its remote data, turn tiering off for the topic.",
                task.partition.id.logFields + [("reason", "\(error)"), ("partitions", "\(count)")])
        }
        loop.after(ms: min(Self.retryMaxMs, loop.configs.remote.backoffMs(afterFailures: task.failures))) {
            [unowned self, task] in enqueue(task)
        }
    }
}
