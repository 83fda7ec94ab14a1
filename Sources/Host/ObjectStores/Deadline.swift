import Glibc
import Platform
import Ports
import Synchronization
import Vocabulary

/// When a request fails. Transferred bytes postpone it, but never to more than one timeout from now.
final class Deadline: Sendable {
    /// How long a waiting thread may take to notice `cancel`.
    static let sliceMs: Int64 = 250
    /// A transfer that is slower than this eventually fails.
    private static let bytesPerTimeout: Int = 512 << 10

    private let timeoutMs: Int64
    /// Nil once cancelled.
    private let end: Mutex<Instant?>

    init(timeoutMs: Int64) {
        self.timeoutMs = timeoutMs
        end = Mutex(SystemClock.instant().adding(milliseconds: timeoutMs))
    }

    var remainingMs: Int64 { end.withLock { $0?.milliseconds(since: SystemClock.instant()) ?? .min } }

    var error: ObjectError { ObjectError(.unavailable, "timed out: too little progress in \(timeoutMs) ms") }

    func check() throws(ObjectError) { if remainingMs <= 0 { throw error } }

    func cancel() { end.withLock { $0 = nil } }

    func restart() { advance(bytes: Self.bytesPerTimeout) }

    func advance(bytes: Int) {
        let latest = SystemClock.instant().adding(milliseconds: timeoutMs)
        let earned = Int64(Double(timeoutMs) * 1e6 * min(1, Double(bytes) / Double(Self.bytesPerTimeout)))
        end.withLock { $0 = $0.map { min(latest, Instant(nanoseconds: $0.nanoseconds + earned)) } }
    }

    /// Sleeps before a retry, with jitter.
    /// - Returns: false if no time is left for the retry.
    func backOff(attempt: Int) -> Bool {
        let pauseMs = Int64.random(in: 25...75) << attempt
        guard pauseMs < remainingMs else { return false }
        usleep(UInt32(pauseMs * 1000))
        return remainingMs > 0
    }

    /// Waits until `body` returns a value.
    func wait<State, Value>(on monitor: Monitor<State>, _ body: (inout State) -> Value?) -> Value? {
        while case let remaining = remainingMs, remaining > 0 {
            let next = SystemClock.instant().adding(milliseconds: min(remaining, Self.sliceMs))
            if let value = monitor.wait(by: next, body) { return value }
        }
        return nil
    }
}
