package import CommitLog
import Metadata
package import Ports
import Synchronization
import Vocabulary

/// Keeps the preallocated blocks of one log directory in proportion to its free space, and takes them back from
/// their partitions when space runs low. All methods but `add` block.
package final class Preallocations: Sendable {
    private struct Holder: Sendable { weak var partition: Partition? }

    /// Segments may preallocate this part of the space that producers could still use.
    private static let divisor: Int64 = 8

    private let space: ReservedSpace?
    private let holders: Mutex<[TopicIDPartition: Holder]> = Mutex([:])

    package init(_ space: ReservedSpace?) { self.space = space }

    func add(_ partition: Partition) { holders.withLock { $0[partition.key] = Holder(partition: partition) } }

    func remove(_ partition: Partition) {
        holders.withLock { if $0[partition.key]?.partition === partition { $0[partition.key] = nil } }
    }

    /// - Parameter lowBytes: below this much free space, producers are throttled or rejected.
    /// - Returns: the space after any preallocated blocks have been given back.
    package func adapt(to disk: any Disk, lowBytes: Int64) throws(DiskError) -> DiskSpace {
        var measured = try disk.space()
        guard let space else { return measured }
        // Twice the limit, so that a disk that fills steadily does not cause a release at every check.
        if space.preallocatedBytes > max(0, measured.available - lowBytes) / (Self.divisor / 2),
            try releaseAll()
        {
            measured = try disk.space()
        }
        space.limitPreallocation(to: max(0, measured.available - lowBytes) / Self.divisor)
        do { try space.restoreReserve(measured) } catch {
            guard error.isResourceShortage else { throw error }
        }
        return measured
    }

    /// Nothing is preallocated again before the next `adapt`. The caller must hold no partition's lock.
    /// - Returns: whether any partition had blocks.
    @discardableResult
    package func releaseAll() throws(DiskError) -> Bool {
        space?.limitPreallocation(to: 0)
        let partitions = holders.withLock { $0.values.compactMap(\.partition) }.sorted { $0.id < $1.id }
        for partition in partitions {
            try partition.withFiles { files throws(DiskError) in
                if partition.offlineReason == nil { try files.log?.releasePreallocation() }
                remove(partition)
            }
        }
        return !partitions.isEmpty
    }
}
