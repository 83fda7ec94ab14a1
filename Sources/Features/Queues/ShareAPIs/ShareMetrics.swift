package import Coordinators
import Synchronization

/// What the share partitions of one data loop have counted.
package struct ShareCounters: Sendable {
    package var delivered: UInt64 = 0
    package var accepted: UInt64 = 0
    package var released: UInt64 = 0
    package var rejected: UInt64 = 0
    package var lockTimeouts: UInt64 = 0
    package var exhausted: UInt64 = 0
    package var expired: UInt64 = 0
    package var deadLetters: UInt64 = 0
    package var deadLetterErrors: UInt64 = 0
    package var malformedSchedules: UInt64 = 0
    package var schedulesPastRetention: UInt64 = 0

    package init() {}

    /// The counts that can rise without a request.
    var changes: UInt64 { released &+ lockTimeouts &+ expired &+ deadLetters &+ deadLetterErrors }
}

/// The tasks of one share group in one topic.
package struct QueueGauges: Equatable, Sendable {
    package let group: String
    package let topic: String
    package var waiting: Int64 = 0
    package var scheduled: Int64 = 0
    package var inFlight: Int64 = 0
    package var deadLettersPending: Int64 = 0
    package var dead: Int64 = 0
    package var expired: Int64 = 0
    /// Milliseconds since the epoch.
    package var oldestWaitingTime: Int64?

    package init(group: String, topic: String) {
        self.group = group
        self.topic = topic
    }
}

/// What all loops of a broker share about share groups.
package final class ShareMetrics: Sendable {
    /// Of the share coordinator's shards.
    package let memory: CoordinatorMemory = CoordinatorMemory()
    private let sessions: Atomic<Int> = Atomic(0)
    private let sessionPartitions: Atomic<Int> = Atomic(0)
    private let gauges: Mutex<[Int: [QueueGauges]]> = Mutex([:])

    package var sessionCount: Int { sessions.load(ordering: .relaxed) }

    /// - Returns: false if the limit is reached.
    package func openSession(limit: Int) -> Bool {
        if sessions.add(1, ordering: .relaxed).newValue <= limit { return true }
        closeSession()
        return false
    }

    package func closeSession() { sessions.subtract(1, ordering: .relaxed) }

    /// Counts the partitions of all sessions.
    /// - Returns: false, without counting them, if the limit would be exceeded.
    package func addSessionPartitions(_ count: Int, limit: Int) -> Bool {
        if sessionPartitions.add(count, ordering: .relaxed).newValue <= limit { return true }
        removeSessionPartitions(count)
        return false
    }

    package func removeSessionPartitions(_ count: Int) {
        sessionPartitions.subtract(count, ordering: .relaxed)
    }

    package func publish(_ queues: [QueueGauges], ofLoop index: Int) {
        gauges.withLock { $0[index] = queues }
    }

    package var queues: [QueueGauges] {
        let byLoop = gauges.withLock { $0 }
        return byLoop.keys.sorted().flatMap { byLoop[$0]! }
    }
}
