package import Partitions
import Synchronization
package import Vocabulary

/// Assigns byte counters to client ids, which clients choose freely.
package final class ClientTraffic: Sendable {
    /// A connection's reference to its counters. Renewing it marks the client id as active, so that requests in
    /// between need neither the table nor its lock.
    package struct Lease {
        private var clientID = ""
        private var counters: TrafficCounters?
        private var expiry = Instant(nanoseconds: .min)

        package init() {}

        package mutating func counters(of id: String, in table: ClientTraffic, now: Instant)
            -> TrafficCounters
        {
            if let counters, now < expiry, hasSameLabel(id) { return counters }
            let found = table.counters(of: id, now: now)
            (clientID, counters, expiry) = (id, found, now.adding(milliseconds: ClientTraffic.leaseMs))
            return found
        }

        /// An id can have 32 KiB, and this runs for each batch.
        private func hasSameLabel(_ id: String) -> Bool {
            let count = ClientTraffic.labelBytesMax
            if id.utf8.count <= count { return id.exact == clientID.exact }
            return id.utf8.prefix(count + 1).elementsEqual(clientID.utf8.prefix(count + 1))
        }
    }

    private struct Entry {
        let counters = TrafficCounters()
        var leasedAt: Instant
    }

    private struct State {
        var entries: [ExactText: Entry] = [:]
        var overflow: TrafficCounters?
        var nextSweep = Instant(nanoseconds: .min)
    }

    package static let labelsMax = 1000
    package static let labelBytesMax = 128
    package static let idleMs: Int64 = 600_000
    private static let leaseMs: Int64 = 60_000
    private static let sweepIntervalMs: Int64 = 10_000

    private let state = Mutex(State())

    package init() {}

    /// Also frees the labels of idle clients.
    package func series(now: Instant) -> [TrafficSeries] {
        let (entries, overflow) = state.withLock { state in
            Self.removeIdle(from: &state, now: now)
            return (state.entries, state.overflow)
        }
        var series = entries.map { TrafficSeries(label: $0.key.text, totals: $0.value.counters.totals) }
        if let overflow {
            series.append(TrafficSeries(label: TrafficSeries.overflowLabel, totals: overflow.totals))
        }
        return series.sorted { $0.label.exact < $1.label.exact }
    }

    private func counters(of clientID: String, now: Instant) -> TrafficCounters {
        let label = Self.label(of: clientID).exact
        return state.withLock { state in
            if state.entries.count == Self.labelsMax, now >= state.nextSweep {
                state.nextSweep = now.adding(milliseconds: Self.sweepIntervalMs)
                Self.removeIdle(from: &state, now: now)
            }
            // A client that calls itself like the overflow series must not duplicate it.
            if state.entries[label] == nil,
                state.entries.count == Self.labelsMax || label == TrafficSeries.overflowLabel.exact
            {
                let overflow = state.overflow ?? TrafficCounters()
                state.overflow = overflow
                return overflow
            }
            var entry = state.entries[label] ?? Entry(leasedAt: now)
            entry.leasedAt = now
            state.entries[label] = entry
            return entry.counters
        }
    }

    /// A long id is truncated between two scalars, and ends in `...`.
    private static func label(of clientID: String) -> String {
        if clientID.utf8.count <= labelBytesMax { return clientID }
        var bytes = Array(clientID.utf8.prefix(labelBytesMax - 2))
        while UTF8.isContinuation(bytes.removeLast()) {}
        return String(decoding: bytes, as: UTF8.self) + "..."
    }

    /// A client may have been active until its last lease ended.
    private static func removeIdle(from state: inout State, now: Instant) {
        let idle = state.entries.filter { $0.value.leasedAt.adding(milliseconds: leaseMs + idleMs) <= now }
        for label in idle.keys { state.entries[label] = nil }
    }
}
