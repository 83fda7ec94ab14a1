import Glibc
import Host
import Loops
import Platform
import Server
import Synchronization
import Vocabulary

/// Keeps connections to the request pipeline between HTTP requests, since each has its own connections to other brokers.
final class ConnectionPool: Sendable {
    /// A quota pauses a whole connection. With one for each purpose, a busy producer can still read.
    enum Purpose: Hashable { case produce, fetch, admin }

    struct Key: Hashable {
        let caller: APIAccess.Caller
        let purpose: Purpose
        /// For requests about one broker.
        let broker: BrokerID?
    }

    private struct Quota: Hashable {
        let principal: Principal?
        let purpose: Purpose
    }

    private struct State {
        /// Oldest first.
        var idle: [(key: Key, socket: BrokerSocket, since: Instant)] = []
        var throttledUntil: [Quota: Instant] = [:]
        var isSweeping: Bool = false
    }

    private static let idleMax: Int = 64
    private static let idleMs: Int64 = 30_000
    /// A longer delay is left to the client.
    private static let throttleWaitMaxMs: Int64 = 500

    private let reactor: Reactor
    private let state: Mutex<State> = Mutex(State())

    init(_ reactor: Reactor) { self.reactor = reactor }

    func take(_ key: Key) throws(APIError) -> BrokerSocket {
        try awaitQuota(key)
        let known = state.withLock { state in
            state.idle.lastIndex { $0.key == key }.map { state.idle.remove(at: $0).socket }
        }
        if let known, !known.isClosed { return known }
        guard let descriptor = reactor.connect(as: key.caller.origin(broker: key.broker)) else {
            throw APIError(503, "NOT_READY", "The broker is stopping, or has no free file descriptor.")
        }
        return BrokerSocket(descriptor)
    }

    /// - Parameter throttleMs: of the last response.
    func give(_ socket: BrokerSocket, _ key: Key, throttleMs: Int32) {
        let now = SystemClock.instant()
        let needsSweeper = state.withLock { state in
            if throttleMs > 0 {
                state.throttledUntil[Quota(principal: key.caller.principal, purpose: key.purpose)] =
                    now.adding(milliseconds: Int64(throttleMs))
            }
            state.idle.append((key, socket, now))
            if state.idle.count > Self.idleMax { state.idle.removeFirst() }
            defer { state.isSweeping = true }
            return !state.isSweeping
        }
        if needsSweeper { HostThread("http-idle") { [self] in sweepUntilEmpty() }.detach() }
    }

    private func awaitQuota(_ key: Key) throws(APIError) {
        let quota = Quota(principal: key.caller.principal, purpose: key.purpose)
        guard let until = state.withLock({ $0.throttledUntil[quota] }) else { return }
        let delayMs = (until - SystemClock.instant()) / 1_000_000
        if delayMs <= Self.throttleWaitMaxMs { return _ = usleep(UInt32(max(0, delayMs) * 1000)) }
        var error = APIError(429, "QUOTA_EXCEEDED", "A client quota is exceeded. Retry in \(delayMs) ms.")
        error.headers = [("retry-after", "\((delayMs + 999) / 1000)")]
        throw error
    }

    /// Also forgets delays, so that raising a quota ends them. The broker still enforces the rest.
    private func sweepUntilEmpty() {
        repeat {
            sleep(10)
        } while state.withLock({ state in
            let now = SystemClock.instant()
            let expired = state.idle.filter { now >= $0.since.adding(milliseconds: Self.idleMs) }
            state.idle.removeFirst(expired.count)
            for entry in expired {
                state.throttledUntil[
                    Quota(principal: entry.key.caller.principal, purpose: entry.key.purpose)] = nil
            }
            state.isSweeping = !state.idle.isEmpty
            return state.isSweeping
        })
    }
}
