import BrokerRuntime
import CommitLog
import Metadata
package import Partitions
import Ports
package import Vocabulary

/// Creates, opens and deletes partition directories in the work pool, and turns new logs into replicas.
package final class LogProvisioner: LoopService {
    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let disks: DiskMonitor
    private let roles: ReplicaRoles
    private let syncer: PartitionSyncer
    private let deferred: DeferredLogs
    private var orders: DirectoryOrders = DirectoryOrders()
    private var removals: DirectoryRemovals = DirectoryRemovals()
    private var busy: BusyPartitions = BusyPartitions()
    private var created: NewReplicas = NewReplicas()

    package init(
        loop: ControlEnvironment, topics: HostedTopics, disks: DiskMonitor, roles: ReplicaRoles,
        syncer: PartitionSyncer,
        deferred: DeferredLogs
    ) {
        self.loop = loop
        self.topics = topics
        self.disks = disks
        self.roles = roles
        self.syncer = syncer
        self.deferred = deferred
    }

    package var nextWake: Instant? { Instant.earliest(created.deadline, busy.nextRetry(after: loop.now)) }

    func isStalled(_ disk: BrokerDisk) -> Bool { orders.isStalled(disk, at: loop.now) }

    // MARK: - Queueing

    /// - Parameter recovery: opens the existing log from there, instead of creating one.
    func createLog(
        _ partition: Int32, of topic: RunningTopic, in directory: Int, recovery: RecoveryStart? = nil
    ) {
        loop.directories[directory].partitionCount += 1
        topic.beingMade[partition] = directory
        enqueue(
            recovery.map { .open(topic.config.log, $0) } ?? .make(topic.config.log), partition, of: topic,
            in: directory)
    }

    func enqueue(_ task: DirectoryOrder.Task, _ partition: Int32, of topic: RunningTopic, in index: Int) {
        let id = TopicPartition(topic: topic.name, partition: partition)
        guard let directory = loop.directories[index].directory else {
            invariantFailed("tried to change \(id) in an unavailable log directory")
        }
        topic.ordersLeft += 1
        let order = DirectoryOrder(
            partition: id, topicID: topic.id, disk: loop.directories[index].disk, directory: directory,
            task: task)
        if !busy.hold(order) { orders.add(order) }
    }

    /// Detaches an offline replica's log. While a write is in progress, its directory's operations wait.
    func detachLog(of partition: Partition) { if !partition.detachLog() { busy.deferRemoval(of: partition) } }

    package func advance() {
        if !busy.isEmpty { for order in busy.takeUnblockedOrders() { orders.add(order) } }
    }

    /// Starts the queued operations of each idle disk, and the replicas that are due.
    func start() {
        let (sync, fetch) = created.takeDue(at: loop.now, isBusy: orders.hasBacklog) { id in
            topics[id]?.beingMade.count ?? 0 > Reconciler.stepsPerSlice
        }
        // Makes the directories durable now, so that neither the first produce nor a shutdown waits for that.
        for partition in sync { syncer.sync(partition) }
        for partition in fetch { roles.startFetching(partition) }
        while let work = orders.takeNext(now: loop.turn.now) {
            loop.work.run(work, in: .maintenance(work.orders[0].disk)) { [unowned self] in finish(work) }
        }
    }

    /// Takes over what has been done so far. The next start of the broker does the rest.
    package func stop() { for work in orders.giveUp() { finish(work) } }

    // MARK: - Results

    private func finish(_ work: DirectoryWork) {
        orders.ended(work)
        for (order, outcome) in zip(work.orders, work.outcomes) {
            guard let directory = loop.directories.index(of: order.disk), let topic = topics[order.topicID]
            else {
                invariantFailed("\(order.partition) has no log directory or no topic")
            }
            switch order.task {
            case .retire(let delayMs, _): retired(order, outcome, delayMs: delayMs)
            case .discard, .saveCorrupt, .keepAsStray: retired(order, outcome, delayMs: 0)
            case .make, .open:
                if topic.beingMade.removeValue(forKey: order.partition.partition) != nil {
                    install(replica(order, outcome, of: topic, in: directory), of: topic, in: directory)
                } else {
                    // The topic was deleted meanwhile, and the directory's removal is queued.
                    loop.directories[directory].partitionCount -= 1
                }
            }
            topic.ordersLeft -= 1
            guard topic.ordersLeft == 0 else { continue }
            // Frees its capacity.
            if topic.beingMade.isEmpty { topic.beingMade = [:] }
            topics.markReady(topic.id)
        }
    }

    private func install(_ partition: Partition, of topic: RunningTopic, in directory: Int) {
        let index = partition.id.partition
        let old = topic.partitions[Int(index)]
        if let old { loop.schedule.remove(old) }
        loop.schedule.add(partition, in: directory, now: loop.turn.now)
        topic.partitions[Int(index)] = partition
        if old != nil || topic.published != nil { topic.isStale = true }
        // It may have been reassigned again meanwhile.
        topics.markChanged(topic.id, partition: index)
        if partition.offlineReason != nil { return }
        created.add(partition, at: loop.now)
        guard old != nil else { return }
        loop.log(
            .info, "A partition that failed to start earlier is now online.",
            partition.id.logFields + [("log.dir", partition.disk.disk.name)])
    }

    private func replica(
        _ order: DirectoryOrder, _ outcome: DirectoryOrder.Outcome, of topic: RunningTopic, in directory: Int
    ) -> Partition {
        let (id, disk) = (order.partition, order.disk)
        let log: Log
        switch outcome {
        case .made(let made, let hasSetAside):
            log = made
            if hasSetAside {
                logStray(id, topic.id, on: disk, "a new partition needs the same directory name")
            }
        case .opened(let opened, let report):
            log = opened
            var summary = RecoverySummary()
            summary.add(report, id)
            for line in summary.lines { loop.turn.emit(.log(line)) }
        case .failed(let error):
            var recovery: RecoveryStart?
            if case .open(_, let start) = order.task { recovery = start }
            logFailed(error, id.partition, of: topic.id, in: directory, recovery: recovery)
            return offlineReplica(id, topic.id, on: disk, "\(error)")
        case .retired: invariantFailed("\(id) was deleted instead of opened")
        }
        if disk.standing == .offline {
            return offlineReplica(id, topic.id, on: disk, "its log directory has failed")
        }
        // The configuration may have changed meanwhile.
        log.config = topic.config.log
        let partition = Partition(
            id: id, topicID: topic.id, disk: disk, log: log,
            highWatermark: order.directory.checkpoints.marks(of: id, topic.id).highWatermark ?? 0,
            writeCaching: topic.config.writeCaching, inSyncMin: topic.config.minInSyncReplicas)
        if let state = loop.image.partition(topic.id, id.partition) {
            roles.assign(state, to: partition, isNew: true)
        }
        return partition
    }

    /// A log could not be created or opened. After a shortage, it is tried again later.
    func logFailed(
        _ error: LogError, _ partition: Int32, of topic: TopicID, in directory: Int, recovery: RecoveryStart?
    ) {
        loop.directories[directory].partitionCount -= 1
        guard case .disk(let error) = error, error.concernsWholeDisk else { return }
        if error.isResourceShortage { deferred.add(partition, of: topic, recovery: recovery, after: error) }
        disks.failed(loop.directories[directory].disk, error)
    }

    func offlineReplica(_ id: TopicPartition, _ topic: TopicID, on disk: BrokerDisk, _ reason: String)
        -> Partition
    {
        loop.log(.error, "A partition could not be started.", id.logFields + [("reason", reason)])
        return Partition(offline: id, topicID: topic, disk: disk, reason: reason)
    }

    func logStray(_ id: TopicPartition, _ topic: TopicID, on disk: BrokerDisk, _ reason: String) {
        loop.log(
            .warning, "Set a stray partition directory aside.",
            [("log.dir", disk.disk.name)] + id.logFields + [
                ("topic.id", topic.description), ("reason", reason),
            ])
    }

    // MARK: - Removing directories

    private func retired(_ order: DirectoryOrder, _ outcome: DirectoryOrder.Outcome, delayMs: Int64) {
        switch outcome {
        case .retired(let name?):
            scheduleRemoval(of: name, on: order.disk, afterMs: order.disk.standing == .full ? 0 : delayMs)
        case .retired(nil): break
        // The disk's failure is already logged.
        case .failed(.disk(let error)) where error.reason == .offline: break
        case .failed(let error):
            loop.log(
                .error, "The directory of a deleted or corrupt replica could not be renamed.",
                order.partition.logFields + [("reason", "\(error)")])
            if case .disk(let error) = error { disks.failed(order.disk, error) }
        case .made, .opened: invariantFailed("\(order.partition) was opened instead of deleted")
        }
    }

    package func scheduleRemoval(of name: String, on disk: BrokerDisk, afterMs delayMs: Int64 = 0) {
        removals.add(name, on: disk, due: loop.now.adding(milliseconds: delayMs))
    }

    package func removeDueDirectories() {
        for removal in removals.takeDue(at: loop.now) {
            loop.work.run(removal, in: .maintenance(removal.disk)) { [unowned self] in
                for (name, error) in removal.failures {
                    disks.failed(removal.disk, error)
                    scheduleRemoval(of: name, on: removal.disk)
                }
            }
        }
    }
}
