import Loops
import Partitions
import Ports
import Serving
import Vocabulary

/// When this broker's logs are read through.
struct Scrubbing {
    var current: LogScrub?
    /// It waits for the next second.
    var isPaused = false
    /// Between two rounds nobody reads: the next begins then.
    var nextRound: Instant?
    /// Where followers found what makes no sense; looked at with the next step.
    var suspects: [(partition: Partition, from: Offset)] = []
    var unreadable = UnreadableSegments()
    var mended = 0
    var lost = 0

    /// A follower tells of the same damage until it is mended.
    mutating func suspect(_ partition: Partition, _ offset: Offset) {
        if suspects.contains(where: { $0.partition === partition }) || suspects.count >= 100 { return }
        suspects.append((partition, offset))
    }
}

extension ControlLoop {
    /// Once a second: the next few MiB.
    func scrubIfDue() {
        for (partition, offset) in scrubbing.unreadable.take(among: upkeep.partitions()) { scrubbing.suspect(partition, offset) }
        let intervalMs = topicConfigs.integer(ofBroker: "log.scrub.interval.ms", else: 0)
        if let scrub = scrubbing.current { return scrubbing.isPaused ? scrubMore(scrub) : () }
        if !scrubbing.suspects.isEmpty { return scrubMore(LogScrub([])) }
        guard intervalMs > 0 else { return }
        // After a start others need the disk more.
        let due = scrubbing.nextRound ?? now.instant.adding(milliseconds: min(intervalMs, 60_000))
        scrubbing.nextRound = due
        guard now.instant >= due else { return }
        scrubbing.nextRound = now.instant.adding(milliseconds: intervalMs)
        let bytes = Int64(broker.metrics.control.logBytes)
        scrubMore(LogScrub(upkeep.partitions().filter { $0.highWatermark > 0 }, bytesAtOnce: Int(bytes / max(1, intervalMs / 1000) * 2)))
    }

    private func scrubMore(_ scrub: LogScrub) {
        for (partition, offset) in scrubbing.suspects { scrub.begin(with: partition, from: offset) }
        scrubbing.suspects = []
        scrub.goOn()
        (scrubbing.current, scrubbing.isPaused) = (scrub, false)
        emit(.post(.data(.work(scrub), to: LoopID(0))))
    }

    func ended(_ scrub: LogScrub) {
        if let (disk, error) = scrub.failure { failed(disk, error) }
        for (partition, readError) in scrub.needingCopy where partition.offlineReason == nil {
            replaceCorruptLeader(partition)
            let fields = [("topic", partition.id.topic), ("partition", String(partition.id.partition))]
            if let readError {
                let message = partition.offlineReason == nil
                    ? "A log cannot be read; check the disk." : "A log cannot be read; another replica takes over, and this one is copied again."
                log(.error, message, fields + [("reason", "\(readError)")])
            } else if partition.offlineReason != nil {
                log(.error, "A compacted log is corrupt; another replica takes over, and this one is copied again.", fields)
            }
        }
        scrubbing.isPaused = true
        guard scrub.phase == .done else { return }
        scrubbing.mended += scrub.mended
        scrubbing.lost += scrub.lost
        scrubbing.current = nil
        if scrub.mended > 0 { log(.info, "Repaired corrupt batches from other replicas.", [("batches", String(scrub.mended))]) }
        if scrub.lost > 0 { log(.warning, "Failed to repair corrupt batches.", [("batches", String(scrub.lost))]) }
    }
}
