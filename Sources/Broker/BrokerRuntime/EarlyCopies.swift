package import Partitions
import Synchronization

/// Partitions that loops are to copy which have not begun yet: a broker's partitions come up before its data loops do.
package final class EarlyCopies: Sendable {
    private struct State {
        var waiting: [LoopID: [Partition]] = [:]
        var begun: Set<LoopID> = []
    }
    private let state = Mutex(State())

    package init() {}

    /// - Returns: false when the loop has begun: it is to be told.
    package func keep(_ partitions: [Partition], for loop: LoopID) -> Bool {
        state.withLock { state in
            if state.begun.contains(loop) { return false }
            state.waiting[loop, default: []] += partitions
            return true
        }
    }

    package func hasBegun(_ loop: LoopID) -> Bool { state.withLock { $0.begun.contains(loop) } }

    /// The loop begins: from now on it is told.
    package func take(for loop: LoopID) -> [Partition] {
        state.withLock { state in
            state.begun.insert(loop)
            return state.waiting.removeValue(forKey: loop) ?? []
        }
    }
}
