import Synchronization
package import Vocabulary

/// A broker's client traffic in each second of the last five minutes.
package final class TrafficHistory: Sendable {
    package struct Sample: Equatable, Sendable {
        package var producedBytes: Int64 = 0
        package var producedRecords: Int64 = 0
        package var fetchedBytes: Int64 = 0
        /// Of Produce requests.
        package var latency: LatencyHistogram = LatencyHistogram()
        package var phases: ProducePhases = ProducePhases()
        /// How long commits waited for each follower, summed over the partitions.
        package var followerWaitMs: [BrokerID: Int64] = [:]

        package init() {}

        package mutating func merge(_ other: Sample) {
            producedBytes &+= other.producedBytes
            producedRecords &+= other.producedRecords
            fetchedBytes &+= other.fetchedBytes
            latency.merge(other.latency)
            phases.add(other.phases)
            followerWaitMs.merge(other.followerWaitMs, uniquingKeysWith: &+)
        }

        /// Moves a fraction of the bytes and records to a new sample.
        fileprivate mutating func take(_ fraction: Double) -> Sample {
            var part = Sample()
            for field in [\Sample.producedBytes, \.producedRecords, \.fetchedBytes] {
                part[keyPath: field] = Int64(Double(self[keyPath: field]) * fraction)
                self[keyPath: field] -= part[keyPath: field]
            }
            return part
        }
    }

    /// Seconds since the broker started. Nanoseconds of many concurrent requests would overflow within months.
    package struct Waits: Sendable {
        package var byPhase: [String: Double] = ProducePhases.names.reduce(into: [:]) { $0[$1] = 0 }
        package var byFollower: [BrokerID: Double] = [:]
    }

    package static let secondsMax: Int = 300
    /// The newest seconds are not complete yet, and brokers' clocks differ.
    private static let slotCount: Int64 = Int64(secondsMax) + 10

    /// By Unix time in seconds, modulo `slotCount`.
    private let slots: Mutex<[Int64: (second: Int64, sample: Sample)]> = Mutex([:])
    private let sums: Mutex<Waits> = Mutex(Waits())

    package init() {}

    package var waits: Waits { sums.withLock { $0 } }

    /// Splits a report that spans the start of a second. Otherwise a steady load would seem to vary by a quarter.
    /// - Parameter durationMs: at most 1000.
    package func add(_ sample: Sample, endingAt time: Timestamp, durationMs: Int64) {
        if sample == Sample() { return }
        sums.withLock { sums in
            for (name, value) in zip(ProducePhases.names, sample.phases.values) {
                sums.byPhase[name, default: 0] += Double(value) / 1e9
            }
            for (id, ms) in sample.followerWaitMs { sums.byFollower[id, default: 0] += Double(ms) / 1000 }
        }
        var sample = sample
        let (second, earlierMs) = (time.milliseconds / 1000, durationMs - time.milliseconds % 1000)
        if earlierMs > 0 { add(sample.take(Double(earlierMs) / Double(durationMs)), to: second - 1) }
        add(sample, to: second)
    }

    /// Oldest first, without the seconds that had no traffic.
    package func samples(ofLast seconds: Int, now: Timestamp) -> [(second: Int64, sample: Sample)] {
        let last = now.milliseconds / 1000
        let first = last - max(0, min(Int64(seconds), Self.slotCount - 1))
        return slots.withLock { slots in
            (first...last).compactMap { second in
                slots[second % Self.slotCount].flatMap { $0.second == second ? $0 : nil }
            }
        }
    }

    private func add(_ sample: Sample, to second: Int64) {
        if sample == Sample() { return }
        slots.withLock { slots in
            var merged =
                slots[second % Self.slotCount].flatMap { $0.second == second ? $0.sample : nil } ?? Sample()
            merged.merge(sample)
            slots[second % Self.slotCount] = (second, merged)
        }
    }
}
