import BrokerRuntime
import CommitLog
import Metadata
package import Partitions
import Ports
import RemoteLog
import RemoteReads
package import Replicas
import Vocabulary

/// Restores the elected replicas that lack uploaded records, after a cluster restore or an unclean election, and then
/// lets them lead. Otherwise they would write other records at the same offsets.
package final class LogDownloader {
    private struct Job {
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
    private var current: [TopicIDPartition: Job] = [:]
    private var queues: (small: ArraySlice<Job>, large: ArraySlice<Job>) = ([], [])
    private var runningCount: Int = 0
    private var lastFailure: (key: TopicIDPartition, reason: String)?
    private var failureLine: RepeatedLine = RepeatedLine()

    package init(loop: ControlEnvironment, roles: ReplicaRoles, disks: DiskMonitor) {
        (self.loop, self.roles, self.disks) = (loop, roles, disks)
    }

    package var count: Int { current.count }
    package var problem: String? { lastFailure.flatMap { current[$0.key] == nil ? nil : $0.reason } }

    package func add(_ partition: Partition) {
        let job = Job(partition: partition, epoch: partition.leaderEpoch)
        guard !isListed(job), let log = partition.tier.log else { return }
        current[partition.key] = job
        if log.manifest != nil, partition.logEnd > 0 || log.restoredEnd < log.end {
            loop.log(
                .warning, "An elected replica lacks uploaded records; restoring it from the object store.",
                partition.id.logFields + [
                    ("log.end.offset", "\(partition.logEnd)"), ("remote.end.offset", "\(log.end)"),
                ])
        }
        enqueue(job)
    }

    private func isListed(_ job: Job) -> Bool {
        current[job.partition.key].map { $0.partition === job.partition && $0.epoch == job.epoch } ?? false
    }

    private func enqueue(_ job: Job) {
        let isLarge =
            job.partition.tier.log?.manifest.map { $0.isBackup && $0.byteCount > Self.smallBytes } ?? false
        if isLarge { queues.large.append(job) } else { queues.small.append(job) }
        startDownloads()
    }

    private func startDownloads() {
        while runningCount < Self.downloadsMax,
            var job = queues.small.popFirst()
                ?? (runningCount < Self.downloadsMax / 2 ? queues.large.popFirst() : nil)
        {
            let (partition, log) = (job.partition, job.partition.tier.log ?? RemoteLogState())
            guard partition.tier.isRestoring, partition.leaderEpoch == job.epoch else {
                if isListed(job) { current[partition.key] = nil }
                continue
            }
            if job.download == nil, let error = doubt(aboutStoreFor: job, log) {
                retry(job, after: error)
                continue
            }
            if job.download?.source != log {
                job.download = (
                    log, LogDownload(partition, epoch: job.epoch, from: log, now: loop.turn.now.timestamp)
                )
            }
            runningCount += 1
            loop.remote.run(job.download!.progress.run) { [unowned self, job] result in
                runningCount -= 1
                if let (offsets, reason) = job.download?.progress.takeUnsaved() {
                    loop.log(
                        .error, "Truncated possibly committed records to match the object store.",
                        partition.id.logFields + [("offsets", "\(offsets)"), ("not.saved", "\(reason)")])
                }
                if case .failure(let error) = result { retry(job, after: error) } else { finish(job) }
                startDownloads()
            }
        }
    }

    /// A download may replace the local records. A bucket without the marker may have lost them, and still have a manifest.
    private func doubt(aboutStoreFor job: Job, _ log: RemoteLogState) -> RemoteError? {
        guard log.manifest?.isBackup == false, job.partition.reader?.byteCount ?? 0 > 0 else { return nil }
        let counters = loop.remote.storage.counters
        if let error = counters.storeError, error.reason == .notFound { return .store(error) }
        return counters.hasCheckedStore || job.failures > 0 ? nil : .pending
    }

    private func finish(_ job: Job) {
        guard isListed(job) else { return }
        current[job.partition.key] = nil
        if let offsets = job.download?.progress.undecidedTransactions, !offsets.isEmpty {
            loop.log(
                .warning,
                "Downloaded transactions may have lost their markers, and a later commit would include them. If so, stop their producers, run 'needletail transaction abort --start-offset', and produce again those that had committed.",
                job.partition.id.logFields + [("offsets", "\(offsets)")])
        }
        job.partition.tier.endRestore(in: job.epoch)
        if let state = loop.image.partitions[job.partition.key] { roles.assign(state, to: job.partition) }
    }

    private func retry(_ job: Job, after error: RemoteError) {
        var job = job
        job.failures += 1
        if case .local = error { job.download = nil }
        if case .local(.disk(let cause)) = error { disks.failed(job.partition.disk, cause) }
        if job.failures > 1 { lastFailure = (job.partition.key, "\(job.partition.id): \(error)") }
        if job.failures > 1, failureLine.occurred(at: loop.now) != nil {
            loop.log(
                .error,
                "Cannot restore a partition from the object store, and it takes no writes until then. To give up its remote data, turn tiering off for the topic, and then on again.",
                job.partition.id.logFields + [("reason", "\(error)"), ("partitions", "\(count)")])
        }
        loop.after(ms: min(Self.retryMaxMs, loop.remoteSettings.backoffMs(afterFailures: job.failures))) {
            [unowned self, job] in enqueue(job)
        }
    }
}
