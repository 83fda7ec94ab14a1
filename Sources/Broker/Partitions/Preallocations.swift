package import CommitLog
import Metadata
package import Ports
import Synchronization
import Vocabulary

/// Keeps the preallocated blocks of one log directory in proportion to its free space, and takes them back from
/// their partitions when space runs low. Only `adapt` and `releaseAll` block.
package final class Preallocations: Sendable {
    /// Segments may preallocate this part of the space that producers could still use.
    private static let divisor: Int64 = 8

    private let space: ReservedSpace?
    /// Strong references: a weak one would slow down every retain and release of its partition.
    private let holders: Mutex<[TopicIDPartition: Partition]> = Mutex([:])

    package init(_ space: ReservedSpace?) { self.space = space }

    func set(_ partition: Partition, isHolder: Bool) {
        let key = partition.key
        holders.withLock { if isHolder || $0[key] === partition { $0[key] = isHolder ? partition : nil } }
    }

    /// Breaks the reference cycle through the partitions' disk.
    package func forgetAll() { holders.withLock { $0 = [:] } }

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
        let partitions = holders.withLock { Array($0.values) }.sorted { $0.id < $1.id }
        // The blocks of the others may be what the failing one needs.
        let results = partitions.map { partition in
            Result { () throws(DiskError) in
                try partition.withFiles { files throws(DiskError) in
                    try files.releasePreallocation(of: partition)
                }
            }
        }
        for result in results { try result.get() }
        return !partitions.isEmpty
    }
}
