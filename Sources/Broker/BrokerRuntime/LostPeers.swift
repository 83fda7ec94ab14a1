import Synchronization
package import Vocabulary

/// The brokers whose last quorum connection to this one has just closed. Their processes have probably died,
/// and the controller is about to fence them. Written by the quorum loop, and read by the data loops.
package final class LostPeers: Sendable {
    /// Enough for a quorum election and the fencing. A broker that is not fenced by then may well be alive.
    package static let windowMs: Int64 = 1000

    private let deadlines: Mutex<[BrokerID: Instant]> = Mutex([:])

    package init() {}

    package func disconnected(_ id: BrokerID, at now: Instant) {
        deadlines.withLock { deadlines in
            deadlines = deadlines.filter { now < $0.value }
            deadlines[id] = now.adding(milliseconds: Self.windowMs)
        }
    }

    package func connected(_ id: BrokerID) { deadlines.withLock { $0[id] = nil } }

    package func recent(at now: Instant) -> [BrokerID] {
        deadlines.withLock { $0.compactMap { now < $0.value ? $0.key : nil } }.sorted()
    }
}
