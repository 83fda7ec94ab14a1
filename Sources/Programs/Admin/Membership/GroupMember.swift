package import Vocabulary

/// A member of a consumer group. Its owner calls `heartbeat` when it is due, and then adopts `assignment`.
package protocol GroupMember: AnyObject {
    /// For commits. The epoch is not positive outside the group.
    var identity: (id: String, epoch: Int32) { get }
    var assignment: Set<TopicPartition> { get }
    var nextHeartbeat: Instant { get }
    /// The coordinator waits to hear that the assignment is adopted.
    var awaitsAdoption: Bool { get }

    /// - Parameter isAdopted: the owner has committed and given up the partitions that are no longer assigned.
    /// - Returns: false if the member was removed, so that others may have its partitions. It then joins again.
    func heartbeat(isAdopted: Bool) throws -> Bool

    /// Spares the others the session timeout. The next heartbeat joins again.
    func leave() throws
}

extension GroupMember {
    package func isDue(at now: Instant, isAdopted: Bool) -> Bool {
        now >= nextHeartbeat || isAdopted && awaitsAdoption
    }
}

package struct GroupSubscription: Sendable {
    package let group: String
    package let topics: [String]
    package let rebalanceTimeoutMs: Int32
    /// With KIP-848 it is a group config instead.
    package var sessionTimeoutMs: Int32 = 45_000

    package init(group: String, topics: [String], rebalanceTimeoutMs: Int32) {
        (self.group, self.topics, self.rebalanceTimeoutMs) = (group, topics, rebalanceTimeoutMs)
    }

    var route: AdminRoute { .group(group.exact) }
}
