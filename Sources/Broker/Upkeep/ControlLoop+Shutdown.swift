import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Ports
package import Vocabulary

/// The end in order: everything synced, the checkpoints written, the marker set that spares the next start
/// its recovery.
extension ControlLoop {
    /// Has other brokers take over what this one leads, while it still answers: clients then find the new leaders, and nobody waits.
    func handOver() {
        let isNeeded = isUp && image.brokers.count > 1 && image.partitions.contains { $1.leader == broker.config.nodeID && $1.isr.count > 1 }
        guard isNeeded else { return broker.quorum.handedOver() }
        submit(.startBrokerShutdown(broker.config.nodeID, epoch: brokerEpoch)) { [broker] _ in broker.quorum.handedOver() }
    }

    /// Closes every log. The data loops take no requests any more, and the host has waited for the syncs it
    /// was asked for.
    ///
    /// Blocks. A directory with a log that could not be closed gets no marker: the next start recovers it.
    package func shutdown(now: Moment) {
        self.now = now
        if isStopped { return }
        isStopped = true
        // What came up until now is closed with the rest; what did not, the next start brings about.
        for work in orders.giveUp() { ended(work) }
        stopMoving()
        var closed: [[(partition: TopicPartition, topicID: TopicID, marks: LogMarks)]] = []
        var isClean: [Bool] = []
        for index in directories.indices {
            closed.append([])
            // Logs that were never opened still need the recovery that they needed at the start.
            isClean.append(startup == nil || directories[index].directory?.wasClean == true)
            for partition in upkeep.partitions(in: index) {
                let (loops, log) = partition.shutDown()
                wake(loops, for: partition)
                guard let log else { continue }
                if close(log, partition) {
                    closed[index].append((partition.id, partition.topicID, LogMarks(log, highWatermark: partition.highWatermark)))
                } else {
                    isClean[index] = false
                }
            }
        }
        emit(.post(.quorum(.request(.leave))))
        for index in directories.indices { finish(index, closed[index], isClean: isClean[index]) }
    }

    private func close(_ log: Log, _ partition: Partition) -> Bool {
        if partition.disk.standing == .offline { return false }
        do throws(LogError) {
            try log.close()
            return true
        } catch {
            self.log(
                .error, "Failed to close a log cleanly; the next start recovers it.",
                [
                    ("topic", partition.id.topic), ("partition", String(partition.id.partition)),
                    ("reason", "\(error)"),
                ])
            return false
        }
    }

    private func finish(
        _ index: Int, _ closed: [(partition: TopicPartition, topicID: TopicID, marks: LogMarks)], isClean: Bool
    ) {
        guard let directory = directories[index].directory, directories[index].disk.standing != .offline
        else { return }
        do throws(DiskError) {
            try directory.checkpoints.close(closed)
            if isClean { try directory.markClean() }
        } catch {
            log(
                .error, "Failed to record the clean shutdown.",
                [("log.dir", directory.disk.name), ("reason", "\(error)")])
        }
    }
}
