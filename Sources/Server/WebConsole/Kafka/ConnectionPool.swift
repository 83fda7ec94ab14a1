import BrokerRuntime
import Glibc
import Host
import Messages
import Metadata
import Partitions
import Platform
import Server
import Synchronization
import Vocabulary

/// Keeps connections to the request pipeline between HTTP requests, since each has its own connections to other brokers.
final class ConnectionPool: Sendable {
    /// A quota pauses a whole connection. With one for each purpose, a busy producer can still read.
    enum Purpose: Hashable {
        case produce, fetch, topicChange, other

        init(_ apiKey: Int16) {
            switch ApiKey(rawValue: apiKey) {
            case .produce: self = .produce
            case .fetch: self = .fetch
            case .createTopics, .createPartitions, .deleteTopics: self = .topicChange
            default: self = .other
            }
        }
    }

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
        /// Of the quotas that caused these delays. As on any connection, a change of quotas ends them.
        var generation: UInt64 = 0
        var isSweeping: Bool = false
    }

    private static let idleMax: Int = 64
    private static let idleMs: Int64 = 30_000
    /// A longer delay is left to the client. By default, `request_percentage` causes at most this one.
    private static let throttleWaitMaxMs: Int64 = 1000

    private let reactor: Reactor
    private let broker: Broker
    private let state: Mutex<State> = Mutex(State())

    init(_ host: ConsoleHost) { (reactor, broker) = (host.reactor, host.broker) }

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
                state.throttledUntil = state.throttledUntil.filter { $0.value > now }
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
        let generation = broker.topology.current().image.clientQuotas.generation
        let until = state.withLock { state in
            if state.generation != generation { (state.generation, state.throttledUntil) = (generation, [:]) }
            return state.throttledUntil[quota]
        }
        guard let delayMs = until.map({ ($0 - SystemClock.instant()) / 1_000_000 }), delayMs > 0 else {
            return
        }
        guard delayMs <= Self.throttleWaitMaxMs else { throw .quotaExceeded(delayMs: delayMs) }
        usleep(UInt32(delayMs * 1000))
    }

    private func sweepUntilEmpty() {
        repeat {
            sleep(10)
        } while state.withLock({ state in
            let now = SystemClock.instant()
            state.idle.removeAll { now >= $0.since.adding(milliseconds: Self.idleMs) }
            state.isSweeping = !state.idle.isEmpty
            return state.isSweeping
        })
    }
}
