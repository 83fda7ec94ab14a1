import Synchronization

/// What one kind of a broker's coordinators keeps in memory, of all shards: anybody can make new names, and they are kept for days.
package final class CoordinatorMemory: Sendable {
    private let byteCount = Atomic<Int>(0)

    package init() {}

    package var bytes: Int { byteCount.load(ordering: .relaxed) }

    package func add(_ count: Int) { byteCount.add(count, ordering: .relaxed) }

    /// - Parameter isNew: new names get no more than three quarters: those that are there have work to do.
    package func hasRoom(of max: Int, isNew: Bool) -> Bool { bytes < (isNew ? max / 4 * 3 : max) }
}

/// One shard's part of it. Shards are loaded and let go on other threads.
package final class MemoryShare {
    package let total: CoordinatorMemory
    private var byteCount = 0

    package init(of memory: CoordinatorMemory) { total = memory }

    deinit { total.add(-byteCount) }

    package func add(_ count: Int) {
        byteCount += count
        total.add(count)
    }
}
