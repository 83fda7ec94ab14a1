import CommitLog
import Loops
import Metadata
import Partitions
import Ports
import Vocabulary

/// What the reconciler has done in the log directories, and what comes of it. Nothing here waits for a disk.
extension ControlLoop {
    /// Has a log made or opened.
    func orderLog(_ task: DirectoryOrder.Task, of partition: Int32, _ topic: inout RunningTopic, in index: Int) {
        directories[index].partitionCount += 1
        topic.beingMade[partition] = index
        order(task, TopicPartition(topic: topic.name, partition: partition), &topic, in: index)
    }

    func order(_ task: DirectoryOrder.Task, _ id: TopicPartition, _ topic: inout RunningTopic, in index: Int) {
        guard let directory = directories[index].directory else {
            invariantFailed("tried to open \(id) in an unavailable log directory")
        }
        topic.ordersLeft += 1
        let order = DirectoryOrder(partition: id, topicID: topic.id, disk: directories[index].disk, directory: directory, task: task)
        if !busyPartitions.hold(order) { orders.add(order) }
    }

    func beginOrders() {
        while let work = orders.takeNext(now: now) { begin(work) }
    }

    func ended(_ work: DirectoryWork) {
        orders.ended(work)
        for (order, outcome) in zip(work.orders, work.outcomes) {
            guard let index = directories.index(of: order.disk) else { invariantFailed("\(order.partition) has no log directory") }
            if case .retire(let delayMs, _) = order.task {
                retired(order, outcome, delayMs)
            } else if case .discard = order.task {
                retired(order, outcome, 0)
            } else if running[order.topicID]?.beingMade.removeValue(forKey: order.partition.partition) != nil {
                cameUp(order, outcome, in: index)
            } else {
                // Its topic was deleted meanwhile, and its directory goes next.
                directories[index].partitionCount -= 1
            }
            running[order.topicID]!.ordersLeft -= 1
            if running[order.topicID]!.ordersLeft == 0 { reconciling.addAgain(order.topicID) }
        }
    }

    // MARK: - Coming up

    private func cameUp(_ order: DirectoryOrder, _ outcome: DirectoryOrder.Outcome, in index: Int) {
        let place = Int(order.partition.partition)
        let old = running[order.topicID]!.partitions[place]
        if let old {
            upkeep.remove(old)
            running[order.topicID]!.isStale = true
        }
        let new = partition(order, outcome, in: index)
        upkeep.add(new, in: index, now: now)
        running[order.topicID]!.partitions[place] = new
        // One that has moved here; it may have moved on since.
        if running[order.topicID]!.published != nil { running[order.topicID]!.isStale = true }
        reconciling.add(order.topicID, partition: order.partition.partition)
        if new.offlineReason != nil { return }
        // So that its directory is there for good before anyone asks, and a stop in order has nothing to wait for.
        scheduleSync(of: new)
        if old != nil {
            log(
                .info, "A partition that failed to start earlier is now online.",
                [("topic", new.id.topic), ("partition", String(place)), ("log.dir", new.disk.disk.name)])
        }
    }

    private func partition(_ order: DirectoryOrder, _ outcome: DirectoryOrder.Outcome, in index: Int) -> Partition {
        let log: Log
        switch outcome {
        case .made(let made, let hasSetAside):
            log = made
            if hasSetAside {
                reportStray(order.partition, order.topicID, in: index, "a new partition needs the same directory name")
            }
        case .opened(let opened, let report):
            log = opened
            var summary = RecoverySummary()
            summary.add(report, order.partition)
            for line in summary.lines { emit(.log(line)) }
        case .failed(let error):
            directories[index].partitionCount -= 1
            var recovery: RecoveryStart?
            if case .open(_, let start) = order.task { recovery = start }
            noteFailure(error, of: order.partition.partition, order.topicID, order.disk, recovery: recovery)
            return offline(order.partition, order.topicID, order.disk, "\(error)")
        case .retired: invariantFailed("\(order.partition) was deleted instead of opened")
        }
        if order.disk.standing == .offline {
            return offline(order.partition, order.topicID, order.disk, "its log directory has failed")
        }
        let config = running[order.topicID]!.config
        let marks = order.directory.checkpoints.marks(of: order.partition, order.topicID)
        log.config = config.log  // It may have changed meanwhile.
        let partition = Partition(
            id: order.partition, topicID: order.topicID, disk: order.disk, log: log, highWatermark: marks.highWatermark ?? 0,
            writeCaching: config.writeCaching, inSyncMin: config.minInSyncReplicas)
        if let state = image.partition(order.topicID, order.partition.partition) {
            assign(state, to: partition)
        }
        return partition
    }

    /// A partition that cannot be used.
    func offline(_ id: TopicPartition, _ topic: TopicID, _ disk: BrokerDisk, _ why: String) -> Partition {
        log(
            .error, "A partition could not be started.",
            [("topic", id.topic), ("partition", String(id.partition)), ("reason", why)])
        return Partition(offline: id, topicID: topic, disk: disk, reason: why)
    }

    // MARK: - Going away

    private func retired(_ order: DirectoryOrder, _ outcome: DirectoryOrder.Outcome, _ delayMs: Int64) {
        switch outcome {
        case .retired(let name?): removals.add(name, on: order.disk, due: now.instant.adding(milliseconds: delayMs))
        case .retired(nil): break
        case .failed(.disk(let error)) where error.reason == .offline: break  // Said when it failed.
        case .failed(let error):
            log(
                .error, "A deleted partition's directory could not be renamed.",
                [
                    ("topic", order.partition.topic), ("partition", String(order.partition.partition)),
                    ("reason", "\(error)"),
                ])
            if case .disk(let error) = error { failed(order.disk, error) }
        case .made, .opened: invariantFailed("\(order.partition) was opened instead of deleted")
        }
    }
}
