package import Vocabulary

/// Holds back the source's group positions until the target has every record that was written before them.
///
/// An application commits a position after it has written its results. So the end offsets that are read after a
/// position cover its results, in whichever topic they are.
package struct PositionBarrier<Positions: Equatable> {
    private struct Snapshot {
        let positions: Positions
        var ends: [TopicPartition: Int64]
        let time: Instant
    }

    private static var pendingMax: Int { 16 }

    /// Oldest first.
    private var pending: [Snapshot] = []
    /// The newest positions whose results the target has.
    package private(set) var released: Positions?

    package init() {}

    /// The partitions that hold back the newest positions, sorted.
    package var awaited: [TopicPartition] { pending.last?.ends.keys.sorted() ?? [] }
    /// When the oldest positions that are held back were read.
    package var waitingSince: Instant? { pending.first?.time }

    /// - Parameter ends: reads the source's end offsets. It is not called if the positions are released already.
    package mutating func add(
        _ positions: Positions, at now: Instant, ends: () throws -> [TopicPartition: Int64]
    ) rethrows {
        if positions == released { return pending.removeAll() }
        let snapshot = Snapshot(positions: positions, ends: try ends().filter { $0.value > 0 }, time: now)
        // The oldest stay, or a copy that always lags would never reach one.
        if pending.count == Self.pendingMax { pending.removeLast() }
        pending.append(snapshot)
    }

    /// A snapshot supersedes the earlier ones, which may wait for a topic that has been deleted since.
    package mutating func advance(to copiedEnds: [TopicPartition: Int64]) {
        for index in pending.indices {
            pending[index].ends = pending[index].ends.filter { copiedEnds[$0.key] ?? 0 < $0.value }
        }
        guard let index = pending.lastIndex(where: \.ends.isEmpty) else { return }
        released = pending[index].positions
        pending.removeFirst(index + 1)
    }
}
