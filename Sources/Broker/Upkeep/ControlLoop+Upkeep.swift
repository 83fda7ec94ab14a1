import CommitLog
import Loops
import Partitions
import Ports
import Serving
import Vocabulary

/// The upkeep of the logs: retention, rolling, background syncs, checkpoints and what deleted partitions left. `Upkeep` says whose turn it
/// is; what touches files is done by `Work`, for this loop applies leader changes.
extension ControlLoop {
    func upkeepIfDue() {
        guard now.instant >= upkeep.nextTick else { return }
        watchDisks()
        checkPace()
        if isUp { scrubIfDue() }
        if isUp { cleanIfDue() }
        checkSettlings()
        for order in upkeep.tick(directories.map { $0.disk.changes.take() }, now: now) {
            begin(UpkeepRound(order, directories[order.directory].checkpoints, lagMaxMs: upkeep.lagMaxMs, now: now))
        }
        if isUp { for directory in directories { directory.checkpoints?.keepHighWatermarks(false) } }
        expireSavedTails()
        for removal in removals.takeDue(at: now.instant) { begin(removal) }
        publishCounters()
    }

    /// Saved tails go after their retention time, or as soon as their disk is full.
    private func expireSavedTails() {
        for directory in directories where startup == nil {
            guard let tails = directory.checkpoints?.savedTails, !tails.isEmpty else { continue }
            let isFull = directory.disk.standing == .full
            let retentionMs = isFull ? .min : topicConfigs.integer(ofBroker: "log.truncated.retention.ms", else: 604_800_000)
            for name in tails.takeExpired(retentionMs: retentionMs, now: now.timestamp) {
                log(
                    isFull ? .warning : .info, "Deleting a saved copy of truncated records.",
                    [("log.dir", directory.disk.disk.name), ("directory", name), ("reason", isFull ? "disk full" : "retention")])
                removals.add(name, on: directory.disk, due: now.instant)
            }
        }
    }

    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func begin(_ work: any Work) { emit(.work(WorkRequest(work, for: nil, loop: .control))) }

    /// Work that this loop has begun is through.
    func ended(_ work: any Work) {
        switch work {
        case let round as UpkeepRound: ended(round)
        case let settling as JournalSettling: ended(settling)
        case let work as DirectoryWork: ended(work)
        case let look as SpaceLook: ended(look)
        case let removal as DirectoryRemoval: if let error = removal.failure { failed(removal.disk, error) }
        case let deletion as RecordDeletion: ended(deletion)
        case let move as LogMove: ended(move)
        case let scrub as LogScrub: ended(scrub)
        case let cleaning as LogCleaning: ended(cleaning)
        default: invariantFailed("another loop's work was misrouted to the control loop")
        }
    }

    private func ended(_ round: UpkeepRound) {
        for sync in round.syncs { emit(.sync(sync)) }
        isrProposals += round.proposals
        for (partition, loops) in round.advanced { wake(loops, for: partition) }
        for (partition, segments, start, loops) in round.deletions {
            wake(loops, for: partition)
            log(
                .info, "Retention deleted log segments.",
                [
                    ("topic", partition.id.topic), ("partition", String(partition.id.partition)),
                    ("segments", String(segments.count)), ("log.start.offset", String(start.value)),
                    ("bytes", String(segments.reduce(0) { $0 + $1.sizeBytes })),
                ])
        }
        upkeep.ended(round, now: now)
        if let error = round.failure { failed(directories[round.order.directory].disk, error) }
        publishCounters()
    }

    func publishCounters() {
        var counters = ControlCounters()
        counters.topics = running.count
        counters.partitions = upkeep.count
        counters.offlinePartitions = upkeep.offlineCount
        counters.logBytes = upkeep.logBytes
        counters.segments = upkeep.segments
        counters.metadataOffset = imageOffset.value
        counters.logVisits = upkeep.visits
        counters.health = healthNow()
        counters.changes = partitionChanges
        counters.compactionBlocked = cleaner.blockedCount
        counters.replicaLagMax = upkeep.replicaLagMax
        counters.longestTransactionMs = upkeep.longestTransactionMs(now: now.instant)
        counters.batchesMended = scrubbing.mended
        counters.batchesLost = scrubbing.lost
        broker.metrics.publish(counters)
    }
}
