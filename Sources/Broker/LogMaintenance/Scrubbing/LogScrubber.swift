import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
package import Partitions
package import Ports
package import Replicas
package import Vocabulary

/// Verifies this broker's logs in the background, and repairs corrupt batches from other replicas or the bucket.
package final class LogScrubber {
    private static let suspectsMax: Int = 100

    private let loop: ControlEnvironment
    private let disks: DiskMonitor
    private let losses: LostReplicas
    /// The current round, while it waits for the next tick.
    private var paused: LogScrub?
    private var isRunning: Bool = false
    private let schedule: ScrubSchedule
    /// Reported corruption, which the next step checks first.
    private var suspects: [(partition: Partition, from: Offset)] = []
    private var unreadable: UnreadableSegments = UnreadableSegments()
    package private(set) var repairedCount: Int = 0
    package private(set) var lostCount: Int = 0

    package init(loop: ControlEnvironment, disks: DiskMonitor, losses: LostReplicas) {
        self.loop = loop
        self.disks = disks
        self.losses = losses
        schedule = ScrubSchedule(loop: loop)
    }

    /// A follower reports the same corruption until it is repaired.
    package func suspect(_ partition: Partition, from offset: Offset) {
        if suspects.count >= Self.suspectsMax || suspects.contains(where: { $0.partition === partition }) {
            return
        }
        suspects.append((partition, offset))
    }

    package func segmentUnreadable(_ file: FileID, on disk: any Disk) { unreadable.add(file, on: disk) }

    /// Reads the next few MiB.
    package func tick() {
        for (partition, offset) in unreadable.take(among: loop.schedule.partitions()) {
            suspect(partition, from: offset)
        }
        guard !isRunning, let scrub = paused.take() ?? (suspects.isEmpty ? schedule.takeDue() : LogScrub([]))
        else {
            return
        }
        for (partition, offset) in suspects { scrub.begin(with: partition, from: offset) }
        (suspects, isRunning) = ([], true)
        scrub.goOn()
        run(scrub)
    }

    private func run(_ scrub: LogScrub) {
        loop.work.run(scrub) { [unowned self] in
            if scrub.phase == .damaged { repair(scrub) } else { stepEnded(scrub) }
        }
    }

    /// Asks the next in-sync replica for the corrupt batch, and last the bucket.
    private func repair(_ scrub: LogScrub) {
        guard let partition = scrub.partition, let damage = scrub.damage else {
            invariantFailed("repair started without a corrupt batch")
        }
        let fields = partition.id.logFields + [("offset", "\(damage.offset)")]
        if scrub.asked.isEmpty {
            loop.log(.warning, "Found a corrupt batch; fetching it from another replica.", fields)
        }
        let source = loop.image.partitions[partition.key]?.isr.first {
            $0 != loop.nodeID && !scrub.asked.contains($0) && loop.image.brokers[$0]?.isFenced == false
        }
        if source == nil, let remote = loop.remoteTier, partition.tier.log?.manifest?.isBackup == false,
            scrub.asked.insert(.none).inserted
        {
            return remote.readBatch(of: partition, at: scrub.wantedOffset) { [unowned self] batch in
                // An empty offer is refused, and the loss is then logged.
                scrub.offer(batch)
                run(scrub)
            }
        }
        guard let source else {
            loop.log(
                .error, "Cannot repair a corrupt batch: no other in-sync replica supplied a valid copy.",
                fields)
            scrub.giveUp()
            return run(scrub)
        }
        scrub.asked.insert(source)
        let callback = LoopCallback<[UInt8]>(on: .control) { [unowned self] batch in
            scrub.offer(batch)
            run(scrub)
        }
        loop.post(
            Mail(
                FollowerTask.fetchBatch(partition, at: scrub.wantedOffset, from: source, callback),
                to: LoopID(0)))
    }

    func stepEnded(_ scrub: LogScrub) {
        if let (disk, error) = scrub.failure { disks.failed(disk, error) }
        for (partition, reason) in scrub.needingCopy where partition.offlineReason == nil {
            losses.replaceCorrupt(partition)
            let fields = partition.id.logFields
            switch reason {
            case .compactedBatch:
                loop.log(
                    .error,
                    "A compacted log is corrupt; it is copied again if other replicas are in sync. Otherwise see 'Recover a sole replica' in the manual.",
                    fields)
            case .unreadable(let error):
                loop.log(
                    .error,
                    "A log cannot be read; check the disk. It is copied again if other replicas are in sync.",
                    fields + [("reason", "\(error)")])
            case .abortedIndex(let path):
                loop.log(
                    .error,
                    "A transaction index is corrupt; the log is copied again if other replicas are in sync. Otherwise stop the broker and delete the file, which the next start rebuilds.",
                    fields + [("file", path)])
            }
        }
        isRunning = false
        schedule.stepEnded(scrub)
        guard scrub.phase == .done else { return paused = scrub }
        repairedCount += scrub.mended
        lostCount += scrub.lost
        if scrub.mended > 0 {
            loop.log(.info, "Repaired corrupt batches from other replicas.", [("batches", "\(scrub.mended)")])
        }
        if scrub.lost > 0 {
            loop.log(.warning, "Failed to repair corrupt batches.", [("batches", "\(scrub.lost)")])
        }
    }
}
