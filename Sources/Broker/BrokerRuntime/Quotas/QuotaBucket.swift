package import Metadata
import Synchronization
package import Vocabulary

/// The clients that share one quota on this broker.
package struct QuotaGroup: Hashable, Comparable, Sendable {
    package let key: QuotaKey
    /// Nil if the quota is not per user, or not per client id.
    package let user: ExactText?
    package let clientID: ExactText?

    package static func < (a: Self, b: Self) -> Bool {
        (a.key.rawValue, a.user ?? "", a.clientID ?? "") < (b.key.rawValue, b.user ?? "", b.clientID ?? "")
    }
}

/// A token bucket that may go into debt. All loops share it.
package final class QuotaBucket: Sendable {
    private struct State {
        var rate: Double
        var burst: Double
        var tokens: Double
        var updatedAt: Instant
        var throttledMs: UInt64 = 0

        mutating func refill(at now: Instant) {
            // Loops read the clock at different times.
            guard now > updatedAt else { return }
            tokens = min(burst, tokens + rate * Double(now - updatedAt) / 1e9)
            updatedAt = now
        }
    }

    private let state: Mutex<State>

    init(rate: Double, burst: Double, now: Instant) {
        state = Mutex(State(rate: rate, burst: burst, tokens: burst, updatedAt: now))
    }

    /// Per second.
    package var rate: Double { state.withLock { $0.rate } }
    package var throttledMs: UInt64 { state.withLock { $0.throttledMs } }

    func setRate(_ rate: Double, burst: Double, at now: Instant) {
        state.withLock { state in
            state.refill(at: now)
            (state.rate, state.burst, state.tokens) = (rate, burst, min(state.tokens, burst))
        }
    }

    /// A negative amount is a refund.
    /// - Returns: the milliseconds until the debt is paid off.
    @discardableResult
    package func charge(_ amount: Double, at now: Instant) -> Int32 {
        state.withLock { state in
            state.refill(at: now)
            state.tokens = min(state.burst, state.tokens - amount)
            return state.tokens >= 0 ? 0 : Int32(min(-state.tokens / state.rate * 1000, Double(Int32.max)))
        }
    }

    package func delayMs(at now: Instant) -> Int32 { charge(0, at: now) }

    package func noteThrottled(milliseconds: Int32) {
        state.withLock { $0.throttledMs += UInt64(milliseconds) }
    }

    func isFull(at now: Instant) -> Bool {
        state.withLock { state in
            state.refill(at: now)
            return state.tokens >= state.burst
        }
    }
}
