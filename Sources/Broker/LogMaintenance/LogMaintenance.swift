import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
package import Replicas
import Vocabulary

/// Runs the periodic rounds over each directory's logs: retention, checkpoints, flushes and ISR checks.
package final class LogMaintenance {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let disks: DiskMonitor
    private let provisioner: LogProvisioner
    private let isr: ISRProposer
    private let savedTails: SavedTailMonitor
    private let savedReplicas: SavedReplicaMonitor
    /// By log directory.
    private let schedulers: [IOScheduler]
    private let roundEnded: () -> Void
    private var producerSweep: (due: Instant?, refusals: Int) = (nil, 0)

    package init(
        loop: ControlEnvironment, controller: ControllerClient, disks: DiskMonitor,
        provisioner: LogProvisioner, isr: ISRProposer,
        roundEnded: @escaping () -> Void
    ) {
        self.loop = loop
        self.controller = controller
        self.disks = disks
        self.provisioner = provisioner
        self.isr = isr
        savedTails = SavedTailMonitor(loop: loop, provisioner: provisioner)
        savedReplicas = SavedReplicaMonitor(loop: loop)
        schedulers = loop.directories.indices.map { IOScheduler(directory: $0, loop: loop, disks: disks) }
        self.roundEnded = roundEnded
    }

    package func apply(_ permit: RetentionPermit) {
        if permit.partition.tier.isTiered {
            loop.remoteTier?.trim(permit.partition, to: permit.end)
        } else {
            loop.schedule.permitRetention(in: permit.partition, upTo: permit.end)
        }
    }

    package func tick() {
        let (directories, schedule) = (loop.directories, loop.schedule)
        let changes = directories.map { $0.disk.changes.take() }
        for (scheduler, changed) in zip(schedulers, changes) { scheduler.tick(changed: changed) }
        freeProducerMemory()
        controller.report([])
        for var order in schedule.tick(changes, now: loop.turn.now) {
            schedulers[order.directory].takeCheckpoints(from: &order)
            let round = MaintenanceRound(
                order, directories[order.directory].checkpoints, lagMaxMs: schedule.lagMaxMs,
                fenced: loop.image.brokersByID.filter(\.isFenced).map(\.id),
                hasShareGroups: loop.image.topicIDs[TopicName.shareGroupState] != nil, now: loop.turn.now,
                history: loop.turn.clockHistory
            )
            loop.work.run(round, in: .maintenance(directories[order.directory].disk)) { [unowned self] in
                finish(round)
            }
        }
        if loop.phase == .serving {
            for directory in directories { directory.checkpoints?.keepHighWatermarks(false) }
        }
        savedReplicas.tick()
        savedTails.tick()
        provisioner.removeDueDirectories()
    }

    /// Otherwise an idle log would keep its producers for a day, and a full one until the next retention check.
    private func freeProducerMemory() {
        let memory: MemoryAccount = loop.broker.memory.producers
        guard memory.isLow || memory.refusals > producerSweep.refusals,
            producerSweep.due ?? loop.now <= loop.now
        else { return }
        producerSweep = (loop.now.adding(milliseconds: 60_000), memory.refusals)
        let crowded = loop.schedule.partitions(whereProducerCount: {
            ProducerLimit.expiresEarly(count: $0, memory)
        })
        for partition in crowded { loop.schedule.requestRetention(in: partition) }
        // After a start, the counts are not known yet.
        guard let first = crowded.first else {
            return producerSweep.due = loop.now.adding(milliseconds: 10_000)
        }
        warnOfEarlyExpiry(in: first)
    }

    private func warnOfEarlyExpiry(in partition: Partition) {
        loop.log(
            .warning,
            "Too many producers; idle ones expire early, so a late retry can be stored twice. Reuse producers.",
            partition.id.logFields)
    }

    private func finish(_ round: MaintenanceRound) {
        for sync in round.syncs { loop.turn.emit(.sync(sync)) }
        for proposal in round.proposals { isr.add(proposal) }
        for (partition, loops) in round.advanced { loop.wake(loops, for: partition) }
        if !round.deletions.isEmpty { controller.report(round.deletions.map { ($0.0.key, $0.0.removals) }) }
        for (partition, segments, start, loops) in round.deletions {
            loop.wake(loops, for: partition)
            if segments.isEmpty { continue }
            let bytes = segments.reduce(0) { $0 + $1.sizeBytes }
            loop.log(
                .info, "Retention deleted log segments.",
                partition.id.logFields + [
                    ("segments", "\(segments.count)"),
                    (partition.tier.isTiered ? "local.log.start.offset" : "log.start.offset", "\(start)"),
                    ("bytes", "\(bytes)"),
                ])
        }
        for (partition, end) in round.awaitingUpload {
            loop.remoteTier?.localRetentionBlocked(in: partition, upTo: end)
        }
        round.overProducerLimit.forEach(warnOfEarlyExpiry)
        if !round.expiries.isEmpty { loop.post(Mail(RetentionCheck(round.expiries), to: LoopID(0))) }
        loop.schedule.ended(round, now: loop.turn.now)
        for error in round.failures { disks.failed(loop.directories[round.order.directory].disk, error) }
        roundEnded()
    }
}
