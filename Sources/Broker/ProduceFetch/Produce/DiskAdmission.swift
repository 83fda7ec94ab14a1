import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Ports
import Requests
import Vocabulary

/// Decides whether producers may write to a log directory, and how much they are throttled.
struct DiskAdmission {
    enum Verdict {
        case accept(throttleMs: Int32)
        case reject(ErrorCode, String)
    }

    private let loop: LoopEnvironment
    private let minFreeBytes: Int64
    private let throttleFreeBytes: Int64

    init(loop: LoopEnvironment) {
        self.loop = loop
        (minFreeBytes, throttleFreeBytes) = (
            loop.broker.config.diskMinFreeBytes, loop.broker.config.diskThrottleFreeBytes
        )
    }

    func check(_ partition: Partition) -> Verdict {
        let disk = partition.disk
        let (state, available) = (disk.standing, disk.available)
        if state == .offline {
            return .reject(.kafkaStorageError, "the log directory \(disk.disk.name) is offline")
        }
        if state == .full || available < minFreeBytes {
            return .reject(
                errorForFullDisk(of: partition),
                "the log directory \(disk.disk.name) is full: \(available) bytes are free, log.dir.min.free.bytes is \(minFreeBytes)"
            )
        }
        guard state == .throttled else { return .accept(throttleMs: 0) }
        // From 50 ms at the throttle threshold to 1 s at the minimum.
        let span = max(1, throttleFreeBytes - minFreeBytes)
        let left = min(span, available - minFreeBytes)
        return .accept(throttleMs: Int32(50 + 950 * (Double(span - left) / Double(span))))
    }

    /// Retriable if another in-sync replica has space, because that one will soon lead. Otherwise an operator
    /// must act, and producers fail at once (see docs/internals/replication.md).
    func errorForFullDisk(of partition: Partition) -> ErrorCode {
        let image = loop.topology.image
        guard let state = image.partition(partition.topicID, partition.id.partition),
            image.brokers[loop.nodeID]?.isStrained(partition.disk.directoryID) == false
        else { return .policyViolation }
        let hasSuccessor = state.isr.contains { id in
            guard id != loop.nodeID, let other = image.brokers[id], let directory = state.directory(on: id)
            else { return false }
            return other.holdsReplicas(in: directory) && !other.isStrained(directory)
                && image.demotions[other.id]?.coversLeaders(in: directory) != true
        }
        return hasSuccessor ? .kafkaStorageError : .policyViolation
    }
}
