import Metadata
import Partitions
import Vocabulary

/// Changes that the control loop retries because a write held the partition's files lock.
///
/// A write can hang indefinitely, so the control loop never waits for that lock.
struct BusyPartitions {
    struct Changes {
        let partition: Partition
        var state: PartitionState?
        var needsConfig = false
    }

    static let retryMs: Int64 = 2

    private var changes = [TopicIDPartition: Changes]()
    /// Removed partitions with a write in progress, and the orders for their directories.
    private var removed: [(partition: Partition, orders: [DirectoryOrder])] = []

    func nextRetry(after now: Instant) -> Instant? { isEmpty ? nil : now.adding(milliseconds: Self.retryMs) }

    var isEmpty: Bool { changes.isEmpty && removed.isEmpty }

    /// Keeps the newest state: an ISR response can carry an older one than the metadata log did.
    mutating func deferState(_ state: PartitionState, of partition: Partition) {
        if let known = self[partition].state, known.partitionEpoch >= state.partitionEpoch { return }
        self[partition].state = state
    }

    mutating func deferConfig(of partition: Partition) { self[partition].needsConfig = true }

    mutating func takeChanges() -> [Changes] {
        defer { changes = [:] }
        return changes.sorted { $0.key < $1.key }.map(\.value)
    }

    private subscript(partition: Partition) -> Changes {
        get {
            if let known = changes[partition.key], known.partition === partition { return known }
            return Changes(partition: partition)
        }
        set { changes[partition.key] = newValue }
    }

    /// Holds back orders for the directory until the write ends. The write may create files by path,
    /// which must not land in the directory of a new topic with the same name.
    mutating func deferRemoval(of partition: Partition) { removed.append((partition, [])) }

    /// Returns whether the order has to wait, in which case `takeUnblockedOrders` returns it later.
    mutating func hold(_ order: DirectoryOrder) -> Bool {
        let index = removed.firstIndex {
            $0.partition.id == order.partition && $0.partition.disk === order.disk
        }
        guard let index else { return false }
        removed[index].orders.append(order)
        return true
    }

    mutating func takeUnblockedOrders() -> [DirectoryOrder] {
        var unblocked: [DirectoryOrder] = []
        removed.removeAll { partition, orders in
            guard partition.disk.standing == .offline || partition.detachLog() else { return false }
            unblocked += orders
            return true
        }
        return unblocked
    }
}
