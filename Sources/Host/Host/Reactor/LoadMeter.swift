import BrokerRuntime
import Glibc
import Vocabulary

/// Measures the CPU use of the thread that calls it.
struct LoadMeter {
    private var last: (at: Instant, cpuNanoseconds: Int64)

    init(now: Instant) { last = (now, Self.cpuNanoseconds()) }

    /// Of one core, since the last result. Nil until `LoopLoads.intervalMs` have passed.
    mutating func percent(at now: Instant) -> Int? {
        guard now - last.at >= LoopLoads.intervalMs * 1_000_000 else { return nil }
        let before = exchange(&last, with: (now, Self.cpuNanoseconds()))
        return Int(100 * (last.cpuNanoseconds - before.cpuNanoseconds) / (now - before.at))
    }

    private static func cpuNanoseconds() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
