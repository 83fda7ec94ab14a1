import HashTreeCollections
import Metadata
package import Partitions
import Synchronization
package import Vocabulary

/// The traffic of one label value.
package struct TrafficSeries: Sendable {
    /// Stands for everything beyond a table's limit. No topic can have this name.
    package static let overflowLabel = "(other)"

    package let label: String
    package let totals: TrafficCounters.Totals
}

/// Assigns byte counters to partitions, and sums them by topic. Each partition looks its counters up once.
package final class TopicTraffic: Sendable {
    /// In bytes per second.
    package struct Rate: Equatable, Sendable {
        package let partition: Int32
        package let produced: Int64
        package let fetched: Int64
    }

    private struct Source {
        let counters: TrafficCounters = TrafficCounters()
        var measured: TrafficCounters.Totals = TrafficCounters.Totals()
    }

    private struct Entry {
        /// Otherwise the topic counts as overflow. That lasts, or its bytes would count under two labels.
        let hasLabel: Bool
        /// An older topology may not have the topic yet.
        let sinceVersion: UInt64
        var partitions: [Int32: Source] = [:]

        func totals(addedTo base: TrafficCounters.Totals?) -> TrafficCounters.Totals {
            partitions.values.reduce(into: base ?? TrafficCounters.Totals()) { sum, source in
                let own = source.counters.totals
                sum.produced &+= own.produced
                sum.fetched &+= own.fetched
                sum.replicated &+= own.replicated
            }
        }

        mutating func measure(overMs ms: Int64) -> [Rate] {
            var (rates, index) = ([Rate](), partitions.startIndex)
            while index != partitions.endIndex {
                defer { partitions.formIndex(after: &index) }
                let (partition, source) = partitions[index]
                let (old, new) = (source.measured, source.counters.totals)
                if (old.produced, old.fetched) == (new.produced, new.fetched) { continue }
                partitions.values[index].measured = new
                rates.append(
                    Rate(
                        partition: partition, produced: Int64(new.produced - old.produced) * 1000 / ms,
                        fetched: Int64(new.fetched - old.fetched) * 1000 / ms))
            }
            return rates.sorted { $0.partition < $1.partition }
        }
    }

    private struct State {
        var entries: [TopicID: Entry] = [:]
        var labelCount = 0
        /// Of the deleted topics without a label, so that the overflow series never decreases.
        var deleted: TrafficCounters.Totals?
        var nextSweep = Instant(nanoseconds: .min)
        var measured: (at: Instant, version: UInt64)?
        var rates: [TopicID: [Rate]] = [:]
    }

    package static let labelsMax = 1000
    private static let sweepIntervalMs: Int64 = 10_000
    private static let rateIntervalMs: Int64 = 5000

    private let state = Mutex(State())

    package init() {}

    /// Of the partitions that had clients in the last complete interval.
    package var rates: [TopicID: [Rate]] { state.withLock { $0.rates } }

    package func counters(of topic: TopicID, partition: Int32 = 0, in topology: Topology, now: Instant)
        -> TrafficCounters
    {
        state.withLock { state in
            if state.entries[topic] == nil {
                if state.labelCount == Self.labelsMax, now >= state.nextSweep {
                    state.nextSweep = now.adding(milliseconds: Self.sweepIntervalMs)
                    Self.removeDeleted(from: &state, topology)
                }
                let hasRoom = state.labelCount < Self.labelsMax
                if hasRoom { state.labelCount += 1 }
                state.entries[topic] = Entry(hasLabel: hasRoom, sinceVersion: topology.version)
            }
            let source = state.entries[topic]?.partitions[partition] ?? Source()
            state.entries[topic]?.partitions[partition] = source
            return source.counters
        }
    }

    /// Updates `rates` if an interval has passed.
    package func measure(in topology: Topology, now: Instant) {
        state.withLock { state in
            guard let last = state.measured else { return state.measured = (now, topology.version) }
            let elapsedMs = now.milliseconds(since: last.at)
            if elapsedMs < Self.rateIntervalMs { return }
            if last.version != topology.version { Self.removeDeleted(from: &state, topology) }
            (state.measured, state.rates) = ((now, topology.version), [:])
            var index = state.entries.startIndex
            while index != state.entries.endIndex {
                let rates = state.entries.values[index].measure(overMs: elapsedMs)
                if !rates.isEmpty { state.rates[state.entries[index].key] = rates }
                state.entries.formIndex(after: &index)
            }
        }
    }

    /// Also frees the labels of deleted topics.
    package func series(in topology: Topology) -> [TrafficSeries] {
        var (entries, overflow): ([TopicID: Entry], TrafficCounters.Totals?) = ([:], nil)
        state.withLock { state in
            Self.removeDeleted(from: &state, topology)
            (entries, overflow) = (state.entries, state.deleted)
        }
        var series: [TrafficSeries] = []
        for (id, entry) in entries {
            if !entry.hasLabel {
                overflow = entry.totals(addedTo: overflow)
            } else if let topic = topology.image.topic(id) {
                series.append(TrafficSeries(label: topic.name, totals: entry.totals(addedTo: nil)))
            }
        }
        if let overflow { series.append(TrafficSeries(label: TrafficSeries.overflowLabel, totals: overflow)) }
        return series.sorted { $0.label.exact < $1.label.exact }
    }

    private static func removeDeleted(from state: inout State, _ topology: Topology) {
        let deleted = state.entries.filter {
            $0.value.sinceVersion <= topology.version && topology.image.topic($0.key) == nil
        }
        for (id, entry) in deleted {
            state.entries[id] = nil
            if entry.hasLabel {
                state.labelCount -= 1
            } else {
                state.deleted = entry.totals(addedTo: state.deleted)
            }
        }
    }
}
