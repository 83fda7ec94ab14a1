import Vocabulary

/// A task in a worker's pool.
struct HeldTask {
    enum Stage {
        /// A refunded last attempt, which waits for the other commands, because they may kill the worker.
        case deferred
        /// A deferred attempt starts once the broker counts it again, because it may kill the worker too.
        case charging
        case ready
        case running(TaskProcess, since: Instant)
        /// Its command has exited with 126 or 127. It stays locked until a probe shows whose fault that is.
        case parked
    }

    let task: QueueTask
    let hasFailedHere: Bool
    /// It is about to run out of attempts, and this worker has not seen it fail.
    let isSuspect: Bool
    var stage: Stage = .ready
    var hasLock: Bool = true
    var isRefunded: Bool = false
    var killAt: Instant = .distantFuture
    var killReason: String?
    /// It started while another task was parked.
    var isProbe: Bool = false

    var process: TaskProcess? { if case .running(let process, _) = stage { process } else { nil } }
    var isParked: Bool { if case .parked = stage { true } else { false } }

    /// A command that has run for this long without killing the worker no longer defers a last attempt.
    private static let trustedAfterMs: Int64 = 30_000

    func mayKillWorker(at now: Instant) -> Bool {
        switch stage {
        case .charging, .ready: true
        case .running(_, let since): now < since.adding(milliseconds: Self.trustedAfterMs)
        case .deferred, .parked: false
        }
    }
}
