import CommitLog
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// The policy for disks: what becomes of a log directory that fails, or fills up.
extension ControlLoop {
    /// A write, read or sync failed. A shortage of space or file descriptors is temporary; anything else takes the
    /// directory offline for good: the kernel may have dropped pages, so that going on would promise what is
    /// not there.
    @_optimize(none)
    func failed(_ disk: BrokerDisk, _ error: DiskError) {
        if error.reason == .tooManyOpenFiles {
            guard let count = descriptorWarning.occurred(at: now.instant) else { return }
            return log(
                .warning, "Out of file descriptors; raise the open file limit (ulimit -n, fs.file-max).",
                [("log.dir", disk.disk.name), ("reason", "\(error)"), ("count", String(count))])
        }
        if error.reason == .noSpace {
            if let index = directories.index(of: disk), !directories[index].hasRefused {
                directories[index].hasRefused = true
                tellStrain()
            }
            if disk.standing != .full, disk.set(.full, available: 0) {
                log(
                    .error, "A log directory is full; rejecting writes to it.",
                    [("log.dir", disk.disk.name), ("reason", "\(error)")])
            }
            return
        }
        guard disk.set(.offline), let index = directories.index(of: disk) else {
            return
        }
        log(
            .critical, "A log directory failed and is offline until the broker is restarted.",
            [("log.dir", disk.disk.name), ("reason", "\(error)")])
        for partition in upkeep.partitions(in: index) {
            let (loops, _) = partition.takeOffline("the log directory \(disk.disk.name) is offline: \(error)")
            wake(loops, for: partition)
            noteFollowing(partition)
        }
        if directories.allSatisfy(\.isOffline) {
            log(.critical, "All log directories are offline; the broker serves no partitions until it is restarted.")
        }
        // Nothing can be agreed on without the metadata log.
        if index == 0 { return emit(.post(.quorum(.request(.diskFailed("\(error)"))))) }
        insist(.failDirectories(broker.config.nodeID, epoch: brokerEpoch, directories: [disk.directoryID]))
    }

    /// Whether an error says something about the disk, and not only about one file on it.
    static func isFailureOfDisk(_ error: DiskError) -> Bool {
        switch error.reason {
        case .io, .offline, .noSpace, .tooManyOpenFiles: true
        case .notFound, .exists, .corrupt, .wouldWait: false
        }
    }

    /// Has a look how much space is left, unless the last look is not back yet.
    func watchDisks() {
        if awaitsDescriptors { for id in awaitingSpace.keys.sorted() { reconciling.add(id) } }
        awaitsDescriptors = false
        for index in directories.indices where !directories[index].isOffline && !directories[index].isLookedAt {
            directories[index].isLookedAt = true
            begin(SpaceLook(directories[index].disk))
        }
    }

    func ended(_ look: SpaceLook) {
        let disk = look.disk
        guard let index = directories.index(of: disk), let outcome = look.outcome else { invariantFailed("a disk check has no log directory or no result") }
        directories[index].isLookedAt = false
        let available: Int64
        switch outcome {
        case .success(let space): (available, directories[index].space) = (space.available, space)
        case .failure(let error): return failed(disk, error)
        }
        let limits = SpaceLimits(
            minFree: broker.config.diskMinFreeBytes, throttleFree: broker.config.diskThrottleFreeBytes)
        let old = disk.standing
        let new = limits.standing(available: available, was: old)
        if new != .full { directories[index].hasRefused = false }
        guard disk.set(new, available: available) else { return }
        report(disk, old, new, available)
        if old == .full { for id in awaitingSpace.keys.sorted() { reconciling.add(id) } }
    }

    private func report(
        _ disk: BrokerDisk, _ old: BrokerDisk.Standing, _ new: BrokerDisk.Standing, _ available: Int64
    ) {
        let fields: [(key: String, value: String)] = [
            ("log.dir", disk.disk.name), ("available.bytes", String(available)),
            ("log.dir.min.free.bytes", String(broker.config.diskMinFreeBytes)),
            ("log.dir.throttle.free.bytes", String(broker.config.diskThrottleFreeBytes)),
        ]
        switch new {
        case .open: log(.info, "A log directory has space again.", fields)
        case .throttled where old == .full:
            log(.warning, "A log directory accepts writes again but is still low on space; throttling producers.", fields)
        case .throttled: log(.warning, "A log directory is low on space; throttling producers.", fields)
        case .full: log(.error, "A log directory is nearly full; rejecting writes to it.", fields)
        case .offline: break
        }
    }

    // MARK: - Removing directories

    /// What deleted partitions left behind before this start goes at once.
    func findLeftovers(in index: Int) {
        do throws(DiskError) {
            for name in try directories[index].directory?.leftovers() ?? [] {
                removals.add(name, on: directories[index].disk, due: now.instant)
            }
        } catch {
            failed(directories[index].disk, error)
        }
    }
}

/// Asks how much space a disk has left.
final class SpaceLook: Work, @unchecked Sendable {
    let disk: BrokerDisk
    private(set) var outcome: Result<DiskSpace, DiskError>?

    init(_ disk: BrokerDisk) { self.disk = disk }

    func step() -> Bool {
        outcome = Result { () throws(DiskError) in try disk.disk.space() }
        return false
    }
}
