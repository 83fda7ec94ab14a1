import Vocabulary

/// Counts the partitions that need attention.
package struct PartitionHealth: Sendable {
    /// What one partition adds to the counts.
    struct Condition {
        fileprivate let isLeaderless: Bool
        fileprivate let isMoving: Bool
        fileprivate let isUnderReplicated: Bool
        /// Nil if no `min.insync.replicas` could stop the partition.
        fileprivate let shortISRSize: Int?
        fileprivate let isBelowUnsetMinimum: Bool

        init(_ state: borrowing PartitionState) {
            let size = state.isr.count
            (isLeaderless, isMoving) = (state.leader == .none, state.isMoving)
            isUnderReplicated = size < state.replicas.count
            shortISRSize = size < state.requiredInSync(.max) ? size : nil
            isBelowUnsetMinimum = size < state.requiredInSync(Redundancy.unsetInSyncMin)
        }
    }

    package private(set) var leaderless: Int = 0
    package private(set) var underReplicated: Int = 0
    package private(set) var moving: Int = 0
    /// The partitions that a high `min.insync.replicas` would stop, by the size of their ISR.
    private var byISRSize: [Int] = []
    private var belowUnsetMinimum: Int = 0

    package init() {}

    package mutating func add(_ state: PartitionState) { count(Condition(state), by: 1) }
    mutating func remove(_ state: PartitionState) { count(Condition(state), by: -1) }

    mutating func replace(_ old: Condition, with new: Condition) {
        count(old, by: -1)
        count(new, by: 1)
    }

    func countUnderMinISR(_ minimum: Int) -> Int {
        minimum == Redundancy.unsetInSyncMin ? belowUnsetMinimum : byISRSize.prefix(minimum).reduce(0, +)
    }

    private mutating func count(_ condition: Condition, by step: Int) {
        if condition.isLeaderless { leaderless += step }
        if condition.isMoving { moving += step }
        if condition.isUnderReplicated { underReplicated += step }
        if condition.isBelowUnsetMinimum { belowUnsetMinimum += step }
        guard let size = condition.shortISRSize else { return }
        while byISRSize.count <= size { byISRSize.append(0) }
        byISRSize[size] += step
    }
}
