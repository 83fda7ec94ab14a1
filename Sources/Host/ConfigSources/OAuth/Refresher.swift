import Platform
import Vocabulary

/// Loads something once, and then again and again on a thread of its own.
final class Refresher: Sendable {
    struct Backoff: Equatable, Sendable {
        var initialMs: Int64
        var maximumMs: Int64

        /// A floor of 10 ms keeps a configured 0 from flooding the identity provider.
        func delayMs(afterFailures count: Int) -> Int64 {
            max(min(min(initialMs, 1 << 32) << min(count - 1, 20), maximumMs), 10)
        }
    }

    /// Returns the milliseconds until the next load.
    typealias Load = @Sendable () throws(OAuthError) -> Int64

    private struct Signals {
        var isRequested: Bool = false
        var isStopped: Bool = false
    }

    /// Strangers can cause requests by sending made-up key ids, so at most one load in this time serves them.
    private static let requestIntervalMs: Int64 = 10_000
    private static let delayMaxMs: Int64 = 1 << 32

    private let signals: Monitor<Signals> = Monitor(Signals())
    private let backoff: Backoff

    init(backoff: Backoff) { self.backoff = backoff }

    /// Blocks until the first load has succeeded. It retries transient errors for the maximum backoff in total.
    /// - Parameter onFailure: called on the thread after each later load that failed.
    func start(_ load: @escaping Load, onFailure: @escaping @Sendable (OAuthError) -> Void) throws(OAuthError)
    {
        let limit = Self.instant(afterMs: backoff.maximumMs)
        for failures in 1... {
            do throws(OAuthError) {
                let due = Self.instant(afterMs: try load())
                return HostThread("oauth-refresh") { self.run(from: due, load, onFailure) }.detach()
            } catch {
                let retry = Self.instant(afterMs: backoff.delayMs(afterFailures: failures))
                guard error.isTransient, retry < limit, sleep(until: retry) else { throw error }
            }
        }
    }

    /// Asks for a load ahead of schedule. It does not block.
    func request() {
        let wasRequested = signals.withLock { signals in
            defer { signals.isRequested = true }
            return signals.isRequested
        }
        if !wasRequested { signals.wakeAll() }
    }

    func stop() {
        signals.withLock { $0.isStopped = true }
        signals.wakeAll()
    }

    private func run(from firstDue: Instant, _ load: Load, _ onFailure: (OAuthError) -> Void) {
        var due = firstDue
        var requestsResumeAt = SystemClock.instant()
        var failures = 0
        while sleep(until: min(due, requestsResumeAt)) {
            let woken = signals.wait(by: due) { $0.isRequested || $0.isStopped ? $0 : nil }
            if woken?.isStopped == true { return }
            if woken != nil { requestsResumeAt = Self.instant(afterMs: Self.requestIntervalMs) }
            signals.withLock { $0.isRequested = false }
            do throws(OAuthError) {
                due = Self.instant(afterMs: try load())
                failures = 0
            } catch {
                failures += 1
                due = Self.instant(afterMs: backoff.delayMs(afterFailures: failures))
                onFailure(error)
            }
        }
    }

    /// - Returns: false if the refresher was stopped.
    private func sleep(until deadline: Instant) -> Bool {
        signals.wait(by: deadline) { $0.isStopped ? true : nil } == nil
    }

    private static func instant(afterMs delay: Int64) -> Instant {
        SystemClock.instant().adding(milliseconds: min(max(delay, 0), delayMaxMs))
    }
}
