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

/// Assigns byte counters to topics. Each partition looks its counters up once.
package final class TopicTraffic: Sendable {
    private struct Entry {
        /// Nil: the topic counts as overflow. That lasts, or its partitions could count under two labels.
        let counters: TrafficCounters?
        /// An older topology may not have the topic yet.
        let sinceVersion: UInt64
    }

    private struct State {
        var entries: [TopicID: Entry] = [:]
        var labelCount = 0
        var overflow: TrafficCounters?
        var nextSweep = Instant(nanoseconds: .min)
    }

    package static let labelsMax = 1000
    private static let sweepIntervalMs: Int64 = 10_000

    private let state = Mutex(State())

    package init() {}

    package func counters(of topic: TopicID, in topology: Topology, now: Instant) -> TrafficCounters {
        state.withLock { state in
            if state.entries[topic] == nil {
                if state.labelCount == Self.labelsMax, now >= state.nextSweep {
                    state.nextSweep = now.adding(milliseconds: Self.sweepIntervalMs)
                    Self.removeDeleted(from: &state, topology)
                }
                let hasRoom = state.labelCount < Self.labelsMax
                if hasRoom { state.labelCount += 1 }
                state.entries[topic] = Entry(
                    counters: hasRoom ? TrafficCounters() : nil, sinceVersion: topology.version)
            }
            if let own = state.entries[topic]?.counters { return own }
            let overflow = state.overflow ?? TrafficCounters()
            state.overflow = overflow
            return overflow
        }
    }

    /// Also frees the labels of deleted topics.
    package func series(in topology: Topology) -> [TrafficSeries] {
        let (entries, overflow) = state.withLock { state in
            Self.removeDeleted(from: &state, topology)
            return (state.entries, state.overflow)
        }
        var series =
            overflow.map { [TrafficSeries(label: TrafficSeries.overflowLabel, totals: $0.totals)] } ?? []
        for (id, entry) in entries {
            guard let counters = entry.counters, let topic = topology.image.topic(id) else { continue }
            series.append(TrafficSeries(label: topic.name, totals: counters.totals))
        }
        return series.sorted { $0.label.exact < $1.label.exact }
    }

    private static func removeDeleted(from state: inout State, _ topology: Topology) {
        let deleted = state.entries.filter {
            $0.value.sinceVersion <= topology.version && topology.image.topic($0.key) == nil
        }
        for (id, entry) in deleted {
            state.entries[id] = nil
            if entry.counters != nil { state.labelCount -= 1 }
        }
    }
}
