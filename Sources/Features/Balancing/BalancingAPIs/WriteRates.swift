import CommitLog
import Metadata
import Partitions
import Vocabulary

/// Measures how fast logs grow, in bytes per second.
struct WriteRates {
    private let intervalMs: Int64
    private let samplesMax: Int64
    private var logs: [TopicIDPartition: (end: Offset, bytesPerSecond: Int64, samples: Int64)] = [:]
    private var sampledAt: Instant

    /// - Parameter samplesMax: a rate is the average of about so many samples.
    init(intervalMs: Int64, samplesMax: Int64, now: Instant) {
        (self.intervalMs, self.samplesMax, sampledAt) = (intervalMs, samplesMax, now)
    }

    var nextSample: Instant { sampledAt.adding(milliseconds: intervalMs) }

    subscript(key: TopicIDPartition) -> Int64 { logs[key]?.bytesPerSecond ?? 0 }

    /// Forgets all other partitions.
    mutating func sample(_ partitions: [Partition], at now: Instant) {
        let elapsedMs = max(1, now.milliseconds(since: exchange(&sampledAt, with: now)))
        let previous = exchange(&logs, with: [:])
        for partition in partitions {
            guard let log = partition.reader, !log.isClosed else { continue }
            let end = log.endOffset
            var entry = previous[partition.key] ?? (end, 0, -1)
            let rate =
                Int64(log.byteCount(from: max(entry.end, log.startOffset), bound: end)) * 1000 / elapsedMs
            (entry.end, entry.samples) = (end, min(entry.samples + 1, samplesMax))
            entry.bytesPerSecond += (rate - entry.bytesPerSecond) / max(1, entry.samples)
            logs[partition.key] = entry
        }
    }
}
