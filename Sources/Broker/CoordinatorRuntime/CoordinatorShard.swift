package import Coordinators
package import Partitions
package import Vocabulary

/// One partition of a coordinator's topic, during one leader epoch of this broker, and the state machine for it.
package final class CoordinatorShard<Machine: CoordinatorMachine> {
    package let partition: Partition
    package let epoch: LeaderEpoch
    /// Belongs to the work pool until `isLoaded`. The runtime hands out only loaded shards.
    package let machine: Machine
    var isLoaded: Bool = false
    /// The partition was not writable when the machine's timers were due.
    var isStalled: Bool = false
    private var written: WrittenOffsets = WrittenOffsets()

    init(_ partition: Partition, epoch: LeaderEpoch, machine: Machine) {
        self.partition = partition
        self.epoch = epoch
        self.machine = machine
    }

    package var index: Int32 { partition.id.partition }

    var isStillLed: Bool { partition.epochLed == epoch }

    /// - Parameter keys: the groups or transactional ids that the new records are about. Nil: any.
    package func noteAppend(upTo end: Offset, keys: [String]?) {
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
