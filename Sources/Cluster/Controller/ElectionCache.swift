import Metadata
import Vocabulary

/// Settles the partitions of one topic under one set of rules.
///
/// Most of them differ only in their epochs, and so get the same change. It is computed once.
struct ElectionCache {
    /// Enough for every order of three replicas among ten brokers that includes the one that left.
    private static let entriesMax: Int = 256

    private struct Entry {
        let state: PartitionState
        let change: PartitionChange?
    }

    private let rules: ElectionRules
    private let isr: (PartitionState) -> [BrokerID]?
    /// By a hash that is cheaper than that of the whole state.
    private var entries: [Int: Entry] = [:]
    private(set) var misses: Int = 0

    /// - Parameter isr: a partition's new ISR, or nil to leave it unchanged. It must not depend on the epochs.
    init(_ rules: ElectionRules, isr: @escaping (PartitionState) -> [BrokerID]?) {
        self.rules = rules
        self.isr = isr
    }

    mutating func change(of state: PartitionState) -> PartitionChange? {
        var shape = state
        (shape.leaderEpoch, shape.partitionEpoch, shape.uncleanEpoch, shape.unverifiedEpoch) = (
            0, 0, nil, nil
        )
        guard var change = change(ofShape: shape) else { return nil }
        change.partitionEpoch = state.partitionEpoch + 1
        if change.leaderEpoch != nil { change.leaderEpoch = LeaderEpoch(state.leaderEpoch.value + 1) }
        if change.uncleanEpoch != nil { change.uncleanEpoch = change.leaderEpoch }
        if change.unverifiedEpoch != nil { change.unverifiedEpoch = change.leaderEpoch }
        return change
    }

    private mutating func change(ofShape shape: PartitionState) -> PartitionChange? {
        var hash = Int(shape.leader.value) &* 31 &+ shape.isr.count
        for id in shape.replicas { hash = hash &* 1_000_003 &+ Int(id.value) }
        for directory in shape.directories { hash ^= Int(truncatingIfNeeded: directory.low) }
        if let entry = entries[hash], entry.state == shape { return entry.change }
        misses += 1
        let change = isr(shape).flatMap { PartitionChange(from: shape, to: shape.settled(isr: $0, rules)) }
        if entries.count < Self.entriesMax { entries[hash] = Entry(state: shape, change: change) }
        return change
    }
}
