import Partitions
import Vocabulary

/// The partition of a shard, and what the shard has appended to it.
final class ShardLog {
    let partition: Partition
    let epoch: LeaderEpoch
    /// False once the shard is unloaded.
    var isCurrent: Bool = true
    private var written: WrittenOffsets = WrittenOffsets()

    init(_ partition: Partition, epoch: LeaderEpoch) {
        self.partition = partition
        self.epoch = epoch
    }

    var isStillLed: Bool { partition.epochLed == epoch }

    func noteAppend(upTo end: Offset, keys: [String]?) {
        written.note(end, keys: keys, highWatermark: partition.highWatermark)
    }

    /// The offset that must be committed before the state of `key`, or of all keys, may be shown.
    func end(of key: String?) -> Offset { written.end(of: key) }
}

/// Where the last uncommitted record for each key ends, so that a read of one group need not wait for the
/// writes of others.
private struct WrittenOffsets {
    private var end: Offset = 0
    /// Records below may be about any key.
    private var unkeyedEnd: Offset = 0
    /// Equivalent spellings share an entry on purpose: they may share state before `metadata.version` 3, and
    /// waiting longer is safe.
    private var ends: [String: Offset] = [:]
    private var pruneAbove: Int = 1000

    mutating func note(_ newEnd: Offset, keys: [String]?, highWatermark: Offset) {
        if highWatermark >= end {
            ends.removeAll(keepingCapacity: ends.count < 1000)
        } else if ends.count >= pruneAbove {
            ends = ends.filter { $0.value > highWatermark }
            pruneAbove = max(1000, 2 * ends.count)
        }
        end = newEnd
        guard let keys else { return unkeyedEnd = newEnd }
        for key in keys { ends[key] = newEnd }
    }

    func end(of key: String?) -> Offset { key.map { max(unkeyedEnd, ends[$0] ?? 0) } ?? end }
}
