import BrokerRuntime
import CommitLog
import Configuration
import CoreProperties
import Metadata
import Partitions
import Ports
import Replicas
import Vocabulary

/// Deletes expired copies of truncated records, and notices when the operator has resolved one.
final class SavedTailMonitor {
    /// Reads the state of unresolved tails again, one a step.
    private final class Check: Work, @unchecked Sendable {
        private var remaining: [(disk: BrokerDisk, name: String)]

        init(_ tails: [(disk: BrokerDisk, name: String)]) { remaining = tails }

        func step() -> Bool {
            guard let (disk, name) = remaining.popLast() else { return false }
            disk.savedTails?.load(name, from: disk.disk)
            return !remaining.isEmpty
        }
    }

    private let loop: ControlEnvironment
    private let provisioner: LogProvisioner
    /// Nil while a check runs.
    private var nextCheck: Instant? = Instant(nanoseconds: 0)

    init(loop: ControlEnvironment, provisioner: LogProvisioner) {
        self.loop = loop
        self.provisioner = provisioner
    }

    func tick() {
        let disks = loop.directories.map(\.disk).filter { $0.savedTails?.isEmpty == false }
        for disk in disks { expireTails(on: disk) }
        guard let due = nextCheck, due <= loop.now else { return }
        let unresolved = disks.filter { $0.standing != .offline }.flatMap { disk in
            disk.unresolvedTails.map { (disk: disk, name: $0) }
        }
        if unresolved.isEmpty { return }
        nextCheck = nil
        // One election can leave a tail for every partition, so many tails are checked less often.
        let pauseMs = 500 + Int64(unresolved.count)
        loop.work.run(Check(unresolved)) { [unowned self] in
            nextCheck = loop.now.adding(milliseconds: pauseMs)
        }
    }

    /// After their retention time, or as soon as their disk is full.
    private func expireTails(on disk: BrokerDisk) {
        let isFull = disk.standing == .full
        let retentionMs =
            isFull ? .min : loop.configs[LogProperties.truncatedRetentionMs]
        let expired = disk.savedTails?.takeExpired(
            retentionMs: retentionMs, now: loop.turn.now.expiryTime, history: loop.turn.clockHistory)
        for (name, state) in expired ?? [] {
            loop.log(
                isFull || state == .unknown ? .warning : .info, "Deleting a saved copy of truncated records.",
                [
                    ("log.dir", disk.disk.name), ("directory", name),
                    ("reason", isFull ? "disk full" : "retention"),
                ])
            provisioner.scheduleRemoval(of: name, on: disk)
        }
    }
}
