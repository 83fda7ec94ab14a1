import BrokerRuntime
import CoordinatorRuntime
import Groups
import Metadata
import Partitions
import Requests
import Vocabulary

/// Ends the offsets that one loop's shards keep beyond a week: when their log has lost them, or memory is low.
final class OffsetRetention {
    /// Limits the records that a round writes.
    private static let evictionsPerRoundMax: Int = 2000

    private let loop: LoopEnvironment
    private let reader: LagReader
    private let feature: GroupsFeature
    private var wasMemoryLow: Bool = false

    init(loop: LoopEnvironment, peers: PeerConnections, feature: GroupsFeature) {
        self.loop = loop
        self.feature = feature
        reader = LagReader(loop: loop, peers: peers)
    }

    func runRound(in runtime: CoordinatorRuntime<GroupShard>) {
        let shards: [GroupCoordinator.Shard] = runtime.loadedShards().shards
        for shard in shards { checkLogStarts(for: shard, in: runtime) }
        evictOldest(of: shards, in: runtime)
    }

    /// A partition whose leader does not respond keeps its offsets until the shard's next pass.
    private func checkLogStarts(for shard: GroupCoordinator.Shard, in runtime: CoordinatorRuntime<GroupShard>)
    {
        let retained: [TopicPartition: Offset] = shard.machine.takeRetainedOffsets()
        if retained.isEmpty { return }
        reader.bounds(of: retained.keys.sorted()) { [unowned runtime] found in
            var starts: [TopicIDPartition: Offset] = [:]
            for (partition, bounds) in found where retained[partition].map({ $0 < bounds.start }) == true {
                starts[TopicIDPartition(topic: bounds.topicID, partition: partition.partition)] = bounds.start
            }
            guard !starts.isEmpty, runtime.isCurrent(shard) else { return }
            runtime.prepare(shard).machine.expireOffsets(below: starts)
            runtime.flush(shard)
        }
    }

    /// The loops share the memory, so each evicts only its part of the broker's oldest offsets.
    private func evictOldest(of shards: [GroupCoordinator.Shard], in runtime: CoordinatorRuntime<GroupShard>)
    {
        let memory: MemoryAccount = feature.offsetMemory
        let isLow: Bool = memory.isLow
        var own: ArraySlice<AbandonedOffsets> = Self.oldest(
            isLow ? shards.flatMap { runtime.prepare($0).machine.evictableOffsets() } : [])
        feature.evictable.publish(Array(own), of: loop.id)
        // In the first round, the other loops may not have published theirs.
        guard exchange(&wasMemoryLow, with: isLow), let cutoff = evictionCutoff() else { return }
        var evicted: [GroupPosition] = []
        while memory.isLow, let next = own.first, next.since <= cutoff {
            own.removeFirst()
            guard case .success(let shard) = runtime.shard(for: next.group, writes: true) else { continue }
            evicted += shard.machine.evict(next)
        }
        feature.evictable.publish(Array(own), of: loop.id)
        if evicted.isEmpty { return }
        for shard in shards { runtime.flush(shard) }
        feature.evictedOffsets.add(UInt64(evicted.count))
        GroupLossLog.reportEvicted(evicted, loop)
    }

    /// Evicting all offsets that were abandoned by then frees enough memory, or as much as a round may.
    private func evictionCutoff() -> Timestamp? {
        var excess: Int = feature.offsetMemory.bytes - feature.offsetMemory.limit / 2
        var cutoff: Timestamp?
        for offsets in Self.oldest(feature.evictable.all.flatMap { $0 }) where excess > 0 {
            excess -= offsets.byteCount
            cutoff = offsets.since
        }
        return cutoff
    }

    private static func oldest(_ offsets: [AbandonedOffsets]) -> ArraySlice<AbandonedOffsets> {
        offsets.sorted { $0.since < $1.since }.prefix(evictionsPerRoundMax)
    }
}
