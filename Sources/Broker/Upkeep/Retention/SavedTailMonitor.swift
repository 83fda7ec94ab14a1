import CommitLog
import Loops
import Metadata
import Partitions
import Ports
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
    private var keptWarnings: RepeatedLine = RepeatedLine()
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

    /// Whether the directory's partition has a replica here that is not in the ISR.
    private func isBeingCopied(_ name: String) -> Bool {
        guard let (topic, index, _) = SavedTails.parse(name) else { return false }
        // A long topic name is shortened in the directory's name.
        let topics =
            topic.map { [loop.image.topic(named: $0)].compactMap { $0 } }
            ?? loop.image.topicsByName.filter { name.hasPrefix($0.name.prefix(180)) }
        return topics.compactMap { loop.image.partition($0.id, index) }.contains {
            $0.replicas.contains(loop.nodeID) && !$0.isr.contains(loop.nodeID)
        }
    }

    /// After their retention time, or as soon as their disk is full.
    private func expireTails(on disk: BrokerDisk) {
        let isFull = disk.standing == .full
        let retentionMs =
            isFull ? .min : loop.configs.integer(ofBroker: "log.truncated.retention.ms", else: 604_800_000)
        let expired = disk.savedTails?.takeExpired(retentionMs: retentionMs, now: loop.turn.now.expiryTime)
        for (name, state) in expired ?? [] {
            if state == .unknown, isBeingCopied(name) {
                // This lists it again.
                loop.work.run(Check([(disk, name)]), in: .maintenance(disk)) {}
                if let count = keptWarnings.occurred(at: loop.now) {
                    loop.log(
                        .warning,
                        "Keeping a corrupt replica's files until its new copy is in sync; they may hold the only intact records.",
                        [("log.dir", disk.disk.name), ("directory", name), ("count", "\(count)")])
                }
                continue
            }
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
