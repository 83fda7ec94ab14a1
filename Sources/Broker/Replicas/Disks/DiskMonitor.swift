import BrokerRuntime
import CommitLog
import Configuration
import CoreProperties
import HashTreeCollections
import Journal
import Metadata
package import Partitions
package import Ports
import Vocabulary

/// Decides what happens to a log directory that fails, fills up or slows down, and tells the controller, so
/// that other brokers lead its partitions.
package final class DiskMonitor {
    private static let paceIntervalMs: Int64 = 1000

    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let leaderChanges: LeaderChanges
    private let deferred: DeferredLogs
    /// The directories whose free space is being measured.
    private var measuring: Set<Int> = []
    /// The directories where a write has failed with ENOSPC, until they have space again.
    private var exhausted: Set<Int> = []
    private var descriptorWarning: RepeatedLine = RepeatedLine()
    private var nextPaceCheck: Instant = Instant(nanoseconds: 0)
    private var isReporting: Bool = false

    package init(
        loop: ControlEnvironment, controller: ControllerClient, leaderChanges: LeaderChanges,
        deferred: DeferredLogs
    ) {
        self.loop = loop
        self.controller = controller
        self.leaderChanges = leaderChanges
        self.deferred = deferred
    }

    private var directories: LogDirectories { loop.directories }

    // MARK: - Failures

    /// A shortage of space or descriptors is temporary, and a read error concerns one replica. Any other error takes
    /// the directory offline until a restart, because the kernel may have dropped dirty pages.
    @_optimize(none)
    package func failed(_ disk: BrokerDisk, _ error: DiskError) {
        if error.isReadError, let id = LogDirectory.partition(owning: error.path) {
            let key = loop.image.topic(named: id.topic).map {
                TopicIDPartition(topic: $0.id, partition: id.partition)
            }
            guard let partition = key.flatMap(loop.schedule.partition), partition.disk === disk else {
                return
            }
            return disk.unopenable.add(partition, .disk(error))
        }
        let fields: [(key: String, value: String)] = [("log.dir", disk.disk.name), ("reason", "\(error)")]
        switch error.reason {
        case .tooManyOpenFiles:
            guard let count = descriptorWarning.occurred(at: loop.now) else { return }
            loop.log(
                .warning, "Out of file descriptors; raise the open file limit (ulimit -n, fs.file-max).",
                fields + [("count", "\(count)")])
        case .noSpace:
            if let index = directories.index(of: disk), exhausted.insert(index).inserted {
                reportToController()
            }
            if disk.standing != .full, disk.set(.full, available: 0) {
                loop.log(.error, "A log directory is full; rejecting writes to it.", fields)
            }
        default:
            guard disk.set(.offline), let index = directories.index(of: disk) else { return }
            loop.log(
                .critical, "A log directory failed and is offline until the broker is restarted.", fields)
            for partition in loop.schedule.partitions(in: index) {
                loop.wake(
                    partition.takeOffline("the log directory \(disk.disk.name) is offline: \(error)").wake,
                    for: partition)
                leaderChanges.followedLeaderChanged(of: partition)
            }
            if directories.allSatisfy({ $0.isOffline || $0.isMetadataOnly }) {
                loop.log(
                    .critical,
                    "All log directories are offline; the broker serves no partitions until it is restarted.")
            }
            // The first directory holds the metadata log.
            if index == 0 { return loop.post(.quorum(QuorumRequest.diskFailed("\(error)"))) }
            // Otherwise the controller would keep assigning replicas that this broker cannot store.
            if directories.allSatisfy({ $0.isOffline || $0.isMetadataOnly }) {
                return loop.turn.emit(.failed(StartError("Every directory of log.dirs has failed: \(error)")))
            }
            controller.submitWithRetry(
                .failDirectories(loop.nodeID, epoch: loop.brokerEpoch, directories: [disk.directoryID]))
        }
    }

    /// A registration lists the directories that the broker started with, so later failures are reported again.
    package func reportFailedDirectories() {
        let failed = directories.filter { $0.directory != nil && $0.isOffline }.map(\.disk.directoryID)
        if !failed.isEmpty {
            controller.submitWithRetry(
                .failDirectories(loop.nodeID, epoch: loop.brokerEpoch, directories: failed))
        }
    }

    // MARK: - Space and latency

    package func tick() {
        deferred.tick()
        for index in directories.indices
        where !directories[index].isOffline && measuring.insert(index).inserted {
            let check = SpaceCheck(directories[index], isMetadataDisk: index == 0, loop.broker.config)
            loop.work.run(check, in: .maintenance(check.disk)) { [unowned self] in
                measuring.remove(index)
                record(check, of: index)
            }
        }
        if loop.now >= nextPaceCheck { checkPace() }
    }

    /// Blocks. For the start, when nothing may be written to a full disk before that is known.
    package func measureSpaceNow() {
        for index in directories.indices where !directories[index].isOffline {
            let check = SpaceCheck(directories[index], isMetadataDisk: index == 0, loop.broker.config)
            _ = check.step()
            record(check, of: index)
        }
    }

    @_optimize(none)
    private func record(_ check: SpaceCheck, of index: Int) {
        let (disk, config) = (check.disk, loop.broker.config)
        let space: DiskSpace
        switch check.outcome {
        case .success(let measured): space = measured
        case .failure(let error): return failed(disk, error)
        case nil: invariantFailed("a disk check has no result")
        }
        directories[index].space = space
        disk.set(totalBytes: space.total)
        let old = disk.standing
        let limits = SpaceLimits(minFree: config.diskMinFreeBytes, throttleFree: config.diskThrottleFreeBytes)
        let new = limits.standing(available: space.available, was: old)
        if new != .full { exhausted.remove(index) }
        guard disk.set(new, available: space.available) else { return }
        let fields: [(key: String, value: String)] = [
            ("log.dir", disk.disk.name), ("available.bytes", "\(space.available)"),
            ("log.dir.min.free.bytes", "\(limits.minFree)"),
            ("log.dir.throttle.free.bytes", "\(limits.throttleFree)"),
        ]
        switch new {
        case .open: loop.log(.info, "A log directory has space again.", fields)
        case .throttled where old == .full:
            loop.log(
                .warning,
                "A log directory accepts writes again but is still low on space; throttling producers.",
                fields)
        case .throttled: loop.log(.warning, "A log directory is low on space; throttling producers.", fields)
        case .full: loop.log(.error, "A log directory is nearly full; rejecting writes to it.", fields)
        case .offline: break
        }
        if old == .full { deferred.spaceBecameAvailable() }
    }

    private func checkPace() {
        nextPaceCheck = loop.now.adding(milliseconds: Self.paceIntervalMs)
        let limitMs = loop.configs[LogProperties.dirSlowSyncMs]
        for index in directories.indices {
            let (wasSlow, disk) = (directories[index].pace.isSlow, directories[index].disk)
            directories[index].pace.note(disk.writeBudget.commitTimes, limitMs: limitMs)
            let time: Double = directories[index].pace.meanMs
            if directories[index].pace.isSlow == wasSlow { continue }
            let fields = [
                ("log.dir", disk.disk.name),
                ("sync.ms", time.isFinite ? "\(Int(time))" : "unfinished"),
            ]
            if wasSlow {
                loop.log(.info, "A log directory's fsync latency is back to normal.", fields)
            } else {
                loop.log(
                    .warning,
                    "A log directory is slow to fsync; moving leadership of its partitions to brokers with faster disks.",
                    fields)
            }
        }
        reportToController()
    }

    /// Compares with the metadata and not with the last report, because two reports can overtake each other.
    func reportToController() {
        guard !isReporting, loop.phase != .registering, loop.image.brokers.count > 1,
            let recorded = loop.image.brokers[loop.nodeID]
        else { return }
        var (full, strained) = ([UUID128](), [UUID128]())
        for (index, directory) in directories.enumerated() where !directory.isOffline {
            if exhausted.contains(index) {
                full.append(directory.disk.directoryID)
            } else if directory.pace.isSlow || directory.disk.standing == .full {
                strained.append(directory.disk.directoryID)
            }
        }
        if recorded.fullDirectories == full, recorded.strainedDirectories == strained { return }
        isReporting = true
        controller.submit(
            .strainDirectories(loop.nodeID, epoch: loop.brokerEpoch, full: full, strained: strained)
        ) { [unowned self] _ in
            isReporting = false
        }
    }
}

/// Measures a disk's free space in the work pool.
final class SpaceCheck: Work, @unchecked Sendable {
    let disk: BrokerDisk
    private(set) var outcome: Result<DiskSpace, DiskError>?

    private let lowBytes: Int64
    /// Set on the disk of the metadata log, without which no topic can be deleted or altered.
    private let metadataSpace: ReservedSpace?

    init(_ directory: LogDirectories.Entry, isMetadataDisk: Bool, _ config: BrokerConfig) {
        disk = directory.disk
        lowBytes = max(config.diskMinFreeBytes, config.diskThrottleFreeBytes)
        metadataSpace = isMetadataDisk ? directory.checkpoints?.space : nil
    }

    func step() -> Bool {
        outcome = Result { () throws(DiskError) in
            try metadataSpace?.releaseReserveIfFull()
            return try disk.preallocations.adapt(to: disk.disk, lowBytes: lowBytes)
        }
        return false
    }
}

extension DiskError {
    /// False if the error is only about one file.
    package var concernsWholeDisk: Bool {
        switch reason {
        case .io, .offline, .noSpace, .tooManyOpenFiles: true
        case .notFound, .exists, .corrupt, .wouldWait: false
        }
    }
}
