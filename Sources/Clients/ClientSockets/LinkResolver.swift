package import Client
import Platform
import Synchronization
import Vocabulary

/// Shared by all drivers, so that a command waits for a slow name only once.
private let pool = ResolverPool()
private let lookupMaxMs: Int64 = 20_000

/// Starts resolving alternative servers together, so that their lookup times do not add up on failover.
package func prefetchAddresses(of servers: [Endpoint]) {
    for server in servers where servers.count > 1 { _ = pool.resolve(server.host, by: now()) { _ in } }
}

/// Resolves the hosts of a driver's connections without blocking its other connections.
struct LinkResolver<Key: Hashable & Sendable> {
    enum Event {
        case connect(addresses: [String], Endpoint)
        case stillResolving
        case failed(String)
        /// The current answer, for a connection that was opened with the previous one.
        case refreshed([String])
    }

    private struct Lookup {
        let endpoint: Endpoint
        let fallback: [String]
        let deadline: Instant
        /// Nil once the fallback is in use.
        var due: Instant?
    }

    private final class Inbox: Sendable {
        /// Without one, results are noticed at `nextDue`.
        let wakeup: Wakeup? = Wakeup()
        let results = Mutex<[Key: ResolverPool.Addresses]>([:])
    }

    private let inbox = Inbox()
    private var lookups: [Key: Lookup] = [:]

    /// Becomes readable when a lookup has finished.
    var descriptor: Int32 { inbox.wakeup?.descriptor ?? -1 }
    /// When to call `takeEvents` at the latest; nil when no connection waits for a lookup.
    var nextDue: Instant? { lookups.values.compactMap(\.due).min() }

    /// - Returns: the addresses if they are known; otherwise events follow.
    mutating func resolve(_ endpoint: Endpoint, for key: Key) -> [String]? {
        let deadline = now().adding(milliseconds: lookupMaxMs)
        let resolution = pool.resolve(endpoint.host, by: deadline) { [inbox] result in
            inbox.results.withLock { $0[key] = result }
            inbox.wakeup?.signal()
        }
        switch resolution {
        case .resolved(let addresses): return addresses
        case .pending(let fallback):
            let due = now().adding(milliseconds: ResolverPool.fallbackAfterMs)
            lookups[key] = Lookup(endpoint: endpoint, fallback: fallback, deadline: deadline, due: due)
            return nil
        }
    }

    mutating func cancel(_ key: Key) { lookups[key] = nil }

    mutating func takeEvents() -> [(Key, Event)] {
        inbox.wakeup?.clear()
        let results = inbox.results.withLock { results in
            defer { results = [:] }
            return results
        }
        return lookups.compactMap { key, lookup in advance(key, lookup, results[key]).map { (key, $0) } }
    }

    private mutating func advance(_ key: Key, _ lookup: Lookup, _ result: ResolverPool.Addresses?) -> Event? {
        let endpoint = lookup.endpoint
        guard let result = result ?? (now() >= lookup.deadline ? .failure(.timedOut) : nil) else {
            guard let due = lookup.due, due <= now() else { return nil }
            lookups[key]?.due =
                lookup.fallback.isEmpty ? now().adding(milliseconds: ResolverPool.fallbackAfterMs) : nil
            return lookup.fallback.isEmpty
                ? .stillResolving : .connect(addresses: lookup.fallback, endpoint)
        }
        lookups[key] = nil
        switch result {
        case .success(let addresses):
            return lookup.due == nil ? .refreshed(addresses) : .connect(addresses: addresses, endpoint)
        case .failure where lookup.due == nil: return nil
        case .failure(let failure) where failure.isTemporary && !lookup.fallback.isEmpty:
            return .connect(addresses: lookup.fallback, endpoint)
        case .failure(let failure): return .failed(failure.message(for: lookup.endpoint.host))
        }
    }
}
