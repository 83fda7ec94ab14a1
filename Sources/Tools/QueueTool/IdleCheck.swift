import Admin
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// Tells an empty queue from a stalled one, for `--idle-exit`. Fetches return no tasks from either.
final class IdleCheck {
    private static let intervalMs: Int64 = 1000
    private static let timeoutMs: Int64 = 3000
    /// A task may have arrived just before a check.
    private static let checksBeforeWarning: Int = 3

    /// Set if a signal arrived during a check.
    private(set) var wasInterrupted: Bool = false
    private let options: QueueWork
    private let group: String
    private var nextCheck: Instant = now()
    private var failedChecks: Int = 0

    init(_ options: QueueWork, group: String) { (self.options, self.group) = (options, group) }

    func taskArrived() { failedChecks = 0 }

    /// Blocks while it asks the group's coordinator.
    func confirmsEmptyQueue() -> Bool {
        guard now() >= nextCheck else { return false }
        guard let problem = problem() else { return true }
        (nextCheck, failedChecks) = (now().adding(milliseconds: Self.intervalMs), failedChecks + 1)
        if failedChecks == Self.checksBeforeWarning {
            complain(
                "warning: \(problem), so --idle-exit waits; check 'needletail cluster status' and open transactions"
            )
        }
        return false
    }

    private func problem() -> String? {
        do {
            let queues = try QueueSession(options.connection)
            queues.session.outageTimeoutMs = Self.timeoutMs
            let partitions = try queues.partitions(of: group).filter { $0.place.topic == options.topic }
            // Kafka reports no counts.
            let waiting = partitions.reduce(0) { $0 + ($1.counts?.waiting ?? 0) }
            return waiting == 0 ? nil : "the queue has \(count(Int(waiting), "task")) but delivers none"
        } catch {
            if error is AdminSession.Interrupted { wasInterrupted = true }
            return "the queue's tasks cannot be counted"
        }
    }
}
