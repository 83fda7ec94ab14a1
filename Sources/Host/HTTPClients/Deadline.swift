import Glibc
package import Platform
import Synchronization
import Vocabulary

/// When a request fails. Transferred bytes postpone it, but never to more than one timeout from now.
package final class Deadline: Sendable {
    /// How long a waiting thread may take to notice `cancel`.
    package static let sliceMs: Int64 = 250
    /// A transfer that is slower than this eventually fails.
    private static let bytesPerTimeout: Int = 512 << 10

    private let timeoutMs: Int64
    /// Nil once cancelled.
    private let end: Mutex<Instant?>

    package init(timeoutMs: Int64) {
        self.timeoutMs = timeoutMs
        end = Mutex(SystemClock.instant().adding(milliseconds: timeoutMs))
    }

    package var remainingMs: Int64 { end.withLock { $0?.milliseconds(since: SystemClock.instant()) ?? .min } }

    package var timeout: HTTPError {
        HTTPError(.unavailable, "timed out: too little progress in \(timeoutMs) ms")
    }

    func requireTimeLeft() throws(HTTPError) { if remainingMs <= 0 { throw timeout } }

    package func cancel() { end.withLock { $0 = nil } }

    package func restart() { advance(bytes: Self.bytesPerTimeout) }

    package func advance(bytes: Int) {
        let latest = SystemClock.instant().adding(milliseconds: timeoutMs)
        let earned = Int64(Double(timeoutMs) * 1e6 * min(1, Double(bytes) / Double(Self.bytesPerTimeout)))
        end.withLock { $0 = $0.map { min(latest, Instant(nanoseconds: $0.nanoseconds + earned)) } }
    }

    /// Sleeps before a retry, with jitter.
    /// - Returns: false if no time is left for the retry.
    package func backOff(attempt: Int) -> Bool {
        let pauseMs = Int64.random(in: 25...75) << attempt
        guard pauseMs < remainingMs else { return false }
        usleep(UInt32(pauseMs * 1000))
        return remainingMs > 0
    }

    /// Waits until `body` returns a value.
    package func wait<State, Value>(on monitor: Monitor<State>, _ body: (inout State) -> Value?) -> Value? {
        while case let remaining = remainingMs, remaining > 0 {
            let next = SystemClock.instant().adding(milliseconds: min(remaining, Self.sliceMs))
            if let value = monitor.wait(by: next, body) { return value }
        }
        return nil
    }
}
