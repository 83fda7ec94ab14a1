import BrokerRuntime
import CommitLog
import Partitions
import Vocabulary

/// The parts of the control loop. Each depends only on those before it.
package final class ControlServices {
    package let loop: ControlEnvironment
    let topics: HostedTopics
    package let controller: ControllerClient
    let initialTopics: InitialTopics
    let lifecycle: BrokerLifecycle
    let health: HealthMonitor
    let producerIDs: ProducerIDAllocator
    let leaderChanges: LeaderChanges
    let deferredLogs: DeferredLogs
    let disks: DiskMonitor
    let syncer: PartitionSyncer
    let tails: TailWriter
    let roles: ReplicaRoles
    let provisioner: LogProvisioner
    package let mover: LogMover
    let isr: ISRProposer
    let isrMonitor: ISRMonitor
    let losses: LostReplicas
    let closedLogs: ClosedLogMonitor
    let storage: StorageVerifier
    let loader: PartitionLoader
    let reconciler: Reconciler
    let scrubber: LogScrubber
    let cleaner: LogCleaner
    package let deleter: RecordDeleter
    let tiering: TieredStorage
    private(set) lazy var maintenance: LogMaintenance = LogMaintenance(
        loop: loop, disks: disks, provisioner: provisioner, isr: isr, tiering: tiering
    ) {
        [unowned self] in publishMetrics()
    }

    @_optimize(none)
    init(loop: ControlEnvironment, seed: UInt64, inParallel: @escaping ParallelFor) {
        self.loop = loop
        topics = HostedTopics(loop: loop)
        controller = ControllerClient(loop: loop, topics: topics)
        initialTopics = InitialTopics(loop: loop, controller: controller)
        lifecycle = BrokerLifecycle(loop: loop, controller: controller, initialTopics: initialTopics)
        health = HealthMonitor(loop: loop)
        producerIDs = ProducerIDAllocator(loop: loop, controller: controller)
        leaderChanges = LeaderChanges(loop: loop)
        deferredLogs = DeferredLogs(topics: topics)
        disks = DiskMonitor(
            loop: loop, controller: controller, leaderChanges: leaderChanges, deferred: deferredLogs)
        syncer = PartitionSyncer(loop: loop, disks: disks)
        tails = TailWriter(loop: loop, disks: disks, syncer: syncer)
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
        scrubber = LogScrubber(loop: loop, disks: disks, losses: losses)
        cleaner = LogCleaner(loop: loop, topics: topics, disks: disks, mover: mover, scrubber: scrubber)
        tiering = TieredStorage(
            loop: loop, topics: topics, controller: controller, roles: roles, disks: disks, seed: seed)
        deleter = RecordDeleter(loop: loop, controller: controller, disks: disks, restorePoint: tiering.cut)
    }

    package var inventory: LogDirectoryInventory {
        LogDirectoryInventory(loop: loop, topics: topics, mover: mover, fileCheck: tiering.fileCheck)
    }

    func publishMetrics() {
        let upkeep = loop.upkeep
        var counters = ControlCounters()
        (counters.topics, counters.partitions, counters.offlinePartitions) = (
            topics.all.count, upkeep.count, upkeep.offlineCount
        )
        (counters.logBytes, counters.segments, counters.logVisits) = (
            upkeep.logBytes, upkeep.segments, upkeep.visits
        )
        counters.tailBytes = loop.directories.first?.disk.tails.budget.usedBytes ?? 0
        counters.closedLogs = upkeep.closedCount
        counters.metadataOffset = loop.imageOffset.value
        (counters.health, counters.changes) = (health.measure(), health.changes)
        counters.compactionBlocked = cleaner.blockedCount
        counters.replicaLagMax = upkeep.replicaLagMax
        counters.longestTransactionMs = upkeep.longestTransactionMs(now: loop.now)
        (counters.batchesMended, counters.batchesLost) = (scrubber.repairedCount, scrubber.lostCount)
        loop.broker.metrics.publish(counters)
    }
}
