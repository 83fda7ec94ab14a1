import Synchronization
package import Vocabulary

/// What other loops may know about the coordinator shard of a partition. Only the shard's loop changes it.
package final class ShardStatus: Sendable {
    private let epoch: Atomic<Int32> = Atomic(-1)
    private let unloadedAt: Atomic<Int64> = Atomic(.min)

    /// Also after a failure, since waiting for that shard is pointless.
    package func noteLoadEnded(in epoch: LeaderEpoch) { self.epoch.store(epoch.value, ordering: .releasing) }

    package func noteLoaded() { unloadedAt.store(.max, ordering: .releasing) }

    package func noteUnloaded(at time: Instant) { unloadedAt.store(time.nanoseconds, ordering: .releasing) }

    package func hasLoadEnded(in epoch: LeaderEpoch) -> Bool {
        self.epoch.load(ordering: .acquiring) == epoch.value
    }

    package func hasExisted(since time: Instant) -> Bool {
        unloadedAt.load(ordering: .acquiring) > time.nanoseconds
    }
}
