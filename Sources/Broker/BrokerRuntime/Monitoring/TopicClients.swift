package import Partitions
import Synchronization
package import Vocabulary

/// The recent byte rates of each client on each topic.
package final class TopicClients: Sendable {
    package struct Client: Hashable, Sendable {
        package let id: ExactText
        package let principal: Principal
        package let address: String

        package init(id: String, principal: Principal, address: String) {
            self.id = String(decoding: id.utf8.prefix(ClientTraffic.labelBytesMax), as: UTF8.self).exact
            (self.principal, self.address) = (principal, address)
        }
    }

    /// In bytes per second.
    package struct Rates: Equatable, Sendable {
        package let client: Client
        package let produced: Double
        package let fetched: Double
    }

    /// A connection's references to its counters, so that most requests need neither the table nor its lock.
    package struct Leases {
        /// A nil value: the table was full.
        private var byTopic: [TopicID: TrafficCounters?] = [:]
        private var last: (topic: TopicID, counters: TrafficCounters?)?
        private var expiry: Instant = Instant(nanoseconds: .min)

        package init() {}

        /// - Returns: nil beyond a limit.
        package mutating func counters(
            of topic: TopicID, in table: TopicClients, now: Instant, client: () -> Client
        ) -> TrafficCounters? {
            if now >= expiry { (byTopic, last, expiry) = ([:], nil, now.adding(milliseconds: leaseMs)) }
            if let last, last.topic == topic { return last.counters }
            if byTopic[topic] == nil, byTopic.count < topicsPerConnectionMax {
                byTopic[topic] = .some(table.counters(of: client(), on: topic, now: now))
            }
            last = (topic, byTopic[topic] ?? nil)
            return last?.counters
        }
    }

    private typealias Mark = (at: Instant, totals: TrafficCounters.Totals)

    private struct Entry {
        let counters: TrafficCounters = TrafficCounters()
        /// Rates are measured from `older`, which is one to two leases old while the client is active.
        var older: Mark
        var newer: Mark
        var leasedAt: Instant

        func isIdle(at now: Instant) -> Bool { now >= leasedAt.adding(milliseconds: 2 * leaseMs) }
    }

    private struct State {
        var entries: [TopicID: [Client: Entry]] = [:]
        var count: Int = 0
        /// Twice the entries that the last sweep has left, so that idle ones do not fill the table.
        var sweepCount: Int = 64
        var nextSweep: Instant = Instant(nanoseconds: .min)
    }

    package static let entriesMax: Int = 10_000
    package static let topicsPerConnectionMax: Int = 256
    private static let leaseMs: Int64 = 5000

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// Busiest first.
    package func rates(on topic: TopicID, now: Instant) -> [Rates] {
        let entries = state.withLock { $0.entries[topic] ?? [:] }.filter { !$0.value.isIdle(at: now) }
        let rates = entries.map { client, entry in
            let (totals, base) = (entry.counters.totals, entry.older.totals)
            let seconds = max(1, Double(now - entry.older.at) / 1e9)
            return Rates(
                client: client, produced: Double(totals.produced &- base.produced) / seconds,
                fetched: Double(totals.fetched &- base.fetched) / seconds)
        }
        return rates.sorted {
            ($1.produced + $1.fetched, $0.client.id, $0.client.principal.name, $0.client.address)
                < ($0.produced + $0.fetched, $1.client.id, $1.client.principal.name, $1.client.address)
        }
    }

    private func counters(of client: Client, on topic: TopicID, now: Instant) -> TrafficCounters? {
        state.withLock { state in
            if state.count >= state.sweepCount, now >= state.nextSweep {
                Self.removeIdle(from: &state, now: now)
            }
            let known = state.entries[topic]?[client]
            if known == nil {
                guard state.count < Self.entriesMax else { return nil }
                state.count += 1
            }
            let start: Mark = (now, TrafficCounters.Totals())
            var entry =
                known.flatMap { $0.isIdle(at: now) ? nil : $0 }
                ?? Entry(older: start, newer: start, leasedAt: now)
            if now >= entry.newer.at.adding(milliseconds: Self.leaseMs) {
                (entry.older, entry.newer) = (entry.newer, (now, entry.counters.totals))
            }
            entry.leasedAt = now
            state.entries[topic, default: [:]][client] = entry
            return entry.counters
        }
    }

    private static func removeIdle(from state: inout State, now: Instant) {
        state.nextSweep = now.adding(milliseconds: leaseMs)
        state.entries = state.entries.mapValues { $0.filter { !$0.value.isIdle(at: now) } }.filter {
            !$0.value.isEmpty
        }
        state.count = state.entries.values.reduce(0) { $0 + $1.count }
        state.sweepCount = min(entriesMax, max(64, 2 * state.count))
    }
}
