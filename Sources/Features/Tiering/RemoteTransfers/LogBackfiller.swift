import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
package import Partitions
import Ports
import RemoteLog
import RemoteReads
package import Replicas
import Vocabulary

/// Runs a `LogBackfill` for each replica of a topic with `remote.storage.download`, one for each log directory at a time.
package final class LogBackfiller {
    private final class Job {
        let backfill: LogBackfill
        var isRunning: Bool = false
        var failures: Int = 0

        init(_ backfill: LogBackfill) { self.backfill = backfill }
    }

    /// After that many, the other partitions of the directory have their turn.
    private static let failuresMax: Int = 8

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let disks: DiskMonitor
    private var jobs: [Job] = []
    private var waiting: ArraySlice<Partition> = []
    private var lastFailure: (partition: Partition, reason: String)?
    private var failureLine: RepeatedLine = RepeatedLine()

    package init(loop: ControlEnvironment, topics: HostedTopics, disks: DiskMonitor) {
        (self.loop, self.topics, self.disks) = (loop, topics, disks)
    }

    package var problem: String? {
        lastFailure.flatMap { isWanted($0.partition) ? "\($0.partition.id): \($0.reason)" : nil }
    }

    /// - Parameter partitions: all whose topic has the config.
    package func check(_ partitions: [Partition]) {
        if waiting.isEmpty { waiting = partitions[...] }
        for job in jobs where !job.isRunning { run(job) }
        startWaiting()
    }

    /// A replica that is out of sync may have to give up its log.
    private func isWanted(_ partition: Partition) -> Bool {
        guard topics[partition.topicID]?.config.log.tiering?.downloads == true,
            loop.schedule.partition(partition.key) === partition,
            let log = partition.tier.log, log.manifest?.isBackup == false, let reader = partition.reader
        else { return false }
        return reader.startOffset > log.start && !partition.tier.isRestoring
            && loop.image.partitions[partition.key]?.isr.contains(loop.nodeID) == true
    }

    private func startWaiting() {
        for partition in exchange(&waiting, with: []) where isWanted(partition) {
            if let busy = jobs.first(where: { $0.backfill.partition.disk === partition.disk }) {
                if busy.backfill.partition !== partition { waiting.append(partition) }
                continue
            }
            let remoteBytes =
                (partition.tier.log?.manifest?.byteCount ?? 0) + partition.tier.lagBytes
                - (partition.reader?.byteCount ?? 0)
            guard partition.disk.available - remoteBytes > loop.broker.config.diskMinFreeBytes else {
                report(partition, "\(partition.disk.disk.name) lacks the space for \(remoteBytes) bytes")
                continue
            }
            jobs.append(Job(LogBackfill(partition, now: loop.turn.now.timestamp)))
            run(jobs[jobs.count - 1])
        }
    }

    private func run(_ job: Job) {
        let (backfill, partition) = (job.backfill, job.backfill.partition)
        let goesOn = isWanted(partition) && job.failures < Self.failuresMax
        job.isRunning = true
        loop.remote.run(
            in: .maintenance(partition.disk),
            { objects throws(RemoteError) in
                if goesOn { return try backfill.run(objects) }
                backfill.discard()
                return 0
            }
        ) { [unowned self] (result: Result<UInt64, RemoteError>) in
            job.isRunning = false
            switch result {
            case .success(let loops):
                loop.wake(loops, for: partition)
                jobs.removeAll { $0 === job }
                if goesOn {
                    loop.log(
                        .info, "Downloaded the records that only the bucket had.", partition.id.logFields)
                }
                startWaiting()
            case .failure(let error):
                job.failures += 1
                if case .local(.disk(let cause)) = error { disks.failed(partition.disk, cause) }
                if job.failures > 1 { report(partition, "\(error)") }
            }
        }
    }

    private func report(_ partition: Partition, _ reason: String) {
        lastFailure = (partition, reason)
        guard failureLine.occurred(at: loop.now) != nil else { return }
        loop.log(
            .warning, "Cannot download the records that only the bucket has.",
            partition.id.logFields + [("reason", reason)])
    }
}
