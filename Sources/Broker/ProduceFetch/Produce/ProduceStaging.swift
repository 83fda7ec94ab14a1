import BrokerRuntime
import CommitLog
import Partitions
import Records
import Vocabulary

/// The record batches of one read burst, gathered per partition, and the requests they came with.
///
/// The batches lie in the connection's receive buffer, or in memory that is owned here where they had to be rebuilt.
struct ProduceStaging {
    struct Group {
        var items: [AppendItem] = []
        var places: [(pending: Int, result: Int)] = []
        var awaits = false

        /// Leaves out what belongs to requests from `end` on.
        mutating func cut(to end: Int) {
            while let last = places.last, last.pending >= end {
                places.removeLast()
                items.removeLast()
            }
        }
    }

    var pendings: [PendingProduce] = []
    private(set) var partitions: [Partition] = []
    /// One for each of `partitions`, followed by empty ones whose arrays are kept for reuse.
    var groups: [Group] = []
    var rebuilt: [UnsafeMutableRawBufferPointer] = []
    private var groupOf = [ObjectKey: Int]()
    private var savedHeaders: [(batch: UnsafeMutableRawBufferPointer, header: BatchHeader)] = []

    /// The last request has a batch that is too long to look at on a loop.
    var isPostponed = false
    /// Requests from here on have no effect: one before them failed that wants no answer, and so its connection is closed.
    var end = 0

    var isEmpty: Bool { pendings.isEmpty }

    mutating func begin(_ pending: PendingProduce) {
        pendings.append(pending)
        end = pendings.count
        if !savedHeaders.isEmpty { savedHeaders.removeAll(keepingCapacity: true) }
    }

    /// Saves a header of the last request for `withdrawLast` to restore. A withdrawn request is validated again, and
    /// would be rejected if it still had the LogAppendTime flag that the first validation set.
    mutating func saveHeader(of batch: UnsafeMutableRawBufferPointer) {
        if let header = try? BatchHeader(batch.bytes) { savedHeaders.append((batch, header)) }
    }

    /// A batch of the request that began last.
    mutating func stage(
        _ batch: UnsafeMutableRawBufferPointer, _ header: BatchHeader, for partition: Partition, result: Int,
        awaits: Bool, transaction: AppendItem.Transaction
    ) {
        let index = groupIndex(of: partition)
        var item = AppendItem(bytes: batch, header: header, transaction: transaction)
        item.skipsCommit = !awaits
        groups[index].items.append(item)
        groups[index].places.append((pendings.count - 1, result))
        if awaits { groups[index].awaits = true }
    }

    /// The batches of a validated `MirrorRun`, which share one result.
    mutating func stage(mirrorRun run: UnsafeMutableRawBufferPointer, for partition: Partition, result: Int, awaits: Bool) {
        let index = groupIndex(of: partition)
        var at = 0
        while let header = try? BatchHeader(run.bytes, at: at) {
            var item = AppendItem(bytes: UnsafeMutableRawBufferPointer(rebasing: run[at..<at + header.sizeInBytes]), header: header)
            item.skipsCommit = !awaits
            at += header.sizeInBytes
            item.isContinued = at < run.count
            groups[index].items.append(item)
            groups[index].places.append((pendings.count - 1, result))
        }
        if awaits { groups[index].awaits = true }
    }

    /// Keeps a batch that was rebuilt until the burst is appended.
    mutating func own(_ bytes: [UInt8]) -> UnsafeMutableRawBufferPointer {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 8)
        copy.copyBytes(from: bytes)
        rebuilt.append(copy)
        return copy
    }

    /// Takes back the request staged last, and what it has staged.
    mutating func withdrawLast() {
        while let saved = savedHeaders.popLast() { saved.header.write(saved.batch) }
        isPostponed = false
        pendings.removeLast()
        end = pendings.count
        if pendings.isEmpty { return clear() }
        for index in partitions.indices { groups[index].cut(to: end) }
    }

    mutating func clear() {
        for bytes in rebuilt { bytes.deallocate() }
        if !rebuilt.isEmpty { rebuilt.removeAll() }
        end = 0
        isPostponed = false
        pendings.removeAll(keepingCapacity: true)
        for index in partitions.indices {
            if groups[index].items.capacity > 16 { groups[index] = Group() }
            groups[index].cut(to: 0)
            groups[index].awaits = false
        }
        if groups.count > 256 { groups.removeLast(groups.count - 256) }
        partitions.removeAll(keepingCapacity: true)
        if !groupOf.isEmpty { groupOf.removeAll(keepingCapacity: groupOf.count <= 256) }
    }

    /// A burst mostly has a partition or a few: a dictionary is built only for many.
    private mutating func groupIndex(of partition: Partition) -> Int {
        if partitions.count <= 32 {
            for index in partitions.indices where ObjectKey(partitions[index]) == ObjectKey(partition) { return index }
        } else {
            if groupOf.isEmpty {
                for index in partitions.indices { groupOf[ObjectKey(partitions[index])] = index }
            }
            if let index = groupOf[ObjectKey(partition)] { return index }
            groupOf[ObjectKey(partition)] = partitions.count
        }
        if groups.count == partitions.count { groups.append(Group()) }
        partitions.append(partition)
        return partitions.count - 1
    }
}
