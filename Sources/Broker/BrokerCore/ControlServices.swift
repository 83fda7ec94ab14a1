import BrokerRuntime
import CommitLog
package import LogMaintenance
import Metadata
import Partitions
package import Replicas
package import Vocabulary

/// The parts of the control loop that features build on. Each depends only on those before it.
package final class ControlServices: LoopService {
    package let loop: ControlEnvironment
    package let topics: HostedTopics
    package let controller: ControllerClient
    let initialTopics: InitialTopics
    let lifecycle: BrokerLifecycle
    let health: HealthMonitor
    let leaderChanges: LeaderChanges
    let deferredLogs: DeferredLogs
    package let disks: DiskMonitor
    let syncer: PartitionSyncer
    package let roles: ReplicaRoles
    let provisioner: LogProvisioner
    package let mover: LogMover
    let isr: ISRProposer
    let isrMonitor: ISRMonitor
    let losses: LostReplicas
    let closedLogs: ClosedLogMonitor
    package let storage: StorageVerifier
    let loader: PartitionLoader
    let reconciler: Reconciler
    private let cachingRecorder: CachingRecorder
    let scrubber: LogScrubber
    let cleaner: LogCleaner
    package let deleter: RecordDeleter
    package let seed: UInt64
    private(set) lazy var maintenance: LogMaintenance = LogMaintenance(
        loop: loop, controller: controller, disks: disks, provisioner: provisioner, isr: isr
    ) {
        [unowned self] in publishMetrics()
    }

    @_optimize(none)
    init(loop: ControlEnvironment, features: Features, seed: UInt64, inParallel: @escaping ParallelFor) {
        (self.loop, self.seed) = (loop, seed)
        topics = HostedTopics(loop: loop)
        controller = ControllerClient(loop: loop, topics: topics)
        initialTopics = InitialTopics(loop: loop, controller: controller)
        lifecycle = BrokerLifecycle(loop: loop, controller: controller, initialTopics: initialTopics)
        health = HealthMonitor(loop: loop)
        leaderChanges = LeaderChanges(loop: loop)
        deferredLogs = DeferredLogs(topics: topics)
        disks = DiskMonitor(
            loop: loop, controller: controller, leaderChanges: leaderChanges, deferred: deferredLogs)
        syncer = PartitionSyncer(loop: loop, disks: disks)
        roles = ReplicaRoles(
            loop: loop, topics: topics, leaderChanges: leaderChanges, syncer: syncer, disks: disks)
        provisioner = LogProvisioner(
            loop: loop, topics: topics, disks: disks, roles: roles, syncer: syncer, deferred: deferredLogs)
        mover = LogMover(
            loop: loop, topics: topics, controller: controller, disks: disks, roles: roles,
            leaderChanges: leaderChanges,
            provisioner: provisioner)
        isr = ISRProposer(loop: loop, controller: controller, roles: roles, mover: mover)
        isrMonitor = ISRMonitor(loop: loop, isr: isr)
        losses = LostReplicas(
            loop: loop, topics: topics, controller: controller, provisioner: provisioner, mover: mover,
            leaderChanges: leaderChanges)
        closedLogs = ClosedLogMonitor(loop: loop, disks: disks, losses: losses)
        storage = StorageVerifier(loop: loop, controller: controller, disks: disks, health: health)
        loader = PartitionLoader(
            loop: loop, topics: topics, controller: controller, disks: disks, roles: roles,
            provisioner: provisioner, losses: losses, closedLogs: closedLogs, inParallel: inParallel)
        reconciler = Reconciler(
            loop: loop, topics: topics, controller: controller, roles: roles, leaderChanges: leaderChanges,
            provisioner: provisioner,
            deferred: deferredLogs, mover: mover, losses: losses)
        cachingRecorder = CachingRecorder(loop: loop, topics: topics, disks: disks)
        scrubber = LogScrubber(loop: loop, disks: disks, losses: losses)
        cleaner = LogCleaner(loop: loop, topics: topics, disks: disks, mover: mover, scrubber: scrubber)
        deleter = RecordDeleter(loop: loop, controller: controller, disks: disks)

        openMailboxes()
        loop.observeMetadata(cleaner)
        loop.registry.run(
            controller, roles, provisioner, reconciler, self, isrMonitor, isr, losses, storage, mover,
            deleter, loop.timers)
        features.start(on: self)
        // Last, so that it starts the fsyncs that the others have asked for.
        loop.registry.run(syncer)
    }

    @_optimize(none)
    private func openMailboxes() {
        let mailboxes = loop.registry.mailboxes
        mailboxes.open(QuorumNews.self, receive: MetadataApplier(self).handle)
        mailboxes.open(SyncsDone.self) { [self] in syncer.synced($0.outcomes) }
        mailboxes.open(PartitionProposal.self, receive: isr.add)
        mailboxes.open(RetentionPermit.self, receive: maintenance.apply)
        mailboxes.open(StopNotice.self) { [self] in
            lifecycle.handOverLeadership(controllerWaitMs: $0.controllerWaitMs)
        }
        mailboxes.open(DiskEvent.self) { [self] in
            switch $0 {
            case .diskFailed(let disk, let error): disks.failed(disk, error)
            case .journalFills(let disk): syncer.freeJournalSpace(on: disk)
            case .journalFailed(let disk, let error): syncer.journalFailed(of: disk, error)
            }
        }
        mailboxes.open(ReplicaFault.self) { [self] in
            switch $0 {
            case .segmentUnreadable(let disk, let file): scrubber.segmentUnreadable(file, on: disk)
            case .suspected(let partition, let offset): scrubber.suspect(partition, from: offset)
            case .replicaCorrupt(let partition): losses.replaceCorrupt(partition)
            case .truncationRefused(let partition, let epoch):
                losses.truncationRefused(by: partition, epoch: epoch)
            }
        }
        mailboxes.open(ControllerCall.self) { [self] in
            switch $0 {
            case .createTopics(let names, let callback):
                controller.autoCreateTopics(
                    names.filter { !initialTopics.isPending($0) && !loop.reservedTopics.contains($0) },
                    callback)
            case .command(let command, let callback):
                controller.submit(command, deadline: loop.now.adding(milliseconds: 5000)) { [loop] in
                    loop.post(callback.mail($0.result))
                }
            }
        }
    }

    package var nextWake: Instant? { loop.schedule.nextTick }

    /// The periodic maintenance of disks and logs.
    package func advance() {
        cachingRecorder.markNewTopics()
        guard loop.now >= loop.schedule.nextTick else { return }
        disks.tick()
        closedLogs.tick()
        if loop.phase == .serving {
            initialTopics.create()
            cachingRecorder.unmarkSyncedTopics()
            scrubber.tick()
            cleaner.startIfDue()
        }
        syncer.resumeJournalRounds()
        maintenance.tick()
        loop.broker.memory.sample(at: loop.now)
        loop.broker.metrics.topicTraffic.measure(in: loop.broker.topology.current(), now: loop.now)
        publishMetrics()
    }

    package var inventory: LogDirectoryInventory {
        LogDirectoryInventory(loop: loop, topics: topics, mover: mover)
    }

    func publishMetrics() {
        let schedule = loop.schedule
        var counters = ControlCounters()
        (counters.topics, counters.partitions, counters.offlinePartitions) = (
            topics.all.count, schedule.count, schedule.offlineCount
        )
        (counters.logBytes, counters.segments, counters.logVisits) = (
            schedule.logBytes, schedule.segments, schedule.visits
        )
        counters.tailBytes = loop.directories.first?.disk.tails.budget.usedBytes ?? 0
        counters.closedLogs = schedule.closedCount
        counters.metadataOffset = loop.imageOffset.value
        (counters.health, counters.changes) = (health.measure(), health.changes)
        counters.compactionBlocked = cleaner.blockedCount
        counters.replicaLagMax = schedule.replicaLagMax
        counters.longestTransactionMs = schedule.longestTransactionMs(now: loop.now)
        (counters.batchesMended, counters.batchesLost) = (scrubber.repairedCount, scrubber.lostCount)
        loop.broker.metrics.publish(counters)
    }
}
