import Glibc
import Platform
import Vocabulary

/// Tells whether a thread's current step is blocked or merely long, by the CPU time that the thread uses.
///
/// A busy step is replaced much later: decompressing a batch can hold 128 MiB, and each spare thread adds as much.
struct StallDetector: StallWatch {
    static let windowMs: Int64 = 250
    /// A step that uses less CPU time than this in a window is stalled.
    private static let busyNanoseconds: Int64 = 25_000_000
    /// Requests may be queued behind a step, so a busy one is replaced too after this long.
    private static let stepMaxMs: Int64 = 2000

    private let deadline: Instant
    private var clock = clockid_t()
    private var cpuNanoseconds: Int64 = 0
    private var windowEnd: Instant

    /// Call it on the thread that starts the step.
    init(at now: Instant) {
        deadline = now.adding(milliseconds: Self.stepMaxMs)
        windowEnd = now.adding(milliseconds: Self.windowMs)
        _ = pthread_getcpuclockid(pthread_self(), &clock)
        cpuNanoseconds = readClock()
    }

    /// Call it from any thread, while the observed thread exists.
    mutating func isStalled(at now: Instant) -> Bool {
        if now >= deadline { return true }
        if now < windowEnd { return false }
        let used = readClock()
        if used - cpuNanoseconds < Self.busyNanoseconds { return true }
        cpuNanoseconds = used
        windowEnd = now.adding(milliseconds: Self.windowMs)
        return false
    }

    private func readClock() -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
