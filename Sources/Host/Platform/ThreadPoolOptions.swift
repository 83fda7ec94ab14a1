package import Vocabulary

package enum QueueLimit: Sendable {
    /// The callers limit their outstanding jobs, and none may be refused.
    case byCallers
    case queued(Int)
    case queuedOrRunning(Int)

    func isReached(queued: Int, running: Int) -> Bool {
        switch self {
        case .byCallers: false
        case .queued(let limit): queued >= limit
        case .queuedOrRunning(let limit): queued + running >= limit
        }
    }
}

/// Only a limited job can be refused for a full queue. An urgent one goes first.
package enum JobAdmission { case limited, exempt, urgent }

/// A stalled job does not count against the thread limit: one of these threads takes over.
package typealias SpareThreads = (count: Int, watch: any StallWatch.Type)

/// Observes one job. It is created on the job's thread, and read from any.
package protocol StallWatch: Sendable {
    /// The time between two checks.
    static var windowMs: Int64 { get }

    init(at now: Instant)
    mutating func isStalled(at now: Instant) -> Bool
}
