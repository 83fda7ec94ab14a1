import CommitLog
import Metadata
import Partitions
import Vocabulary

/// Measures how fast logs grow, in bytes per second.
struct WriteRates {
    var intervalMs: Int64
    private let samplesMax: Int64
    private var logs: [TopicIDPartition: (end: Offset, bytesPerSecond: Int64, samples: Int64)] = [:]
    private var sampledAt: Instant
    private var skippedSamples: Int64 = 0
    private var hasRates: Bool = false

    /// - Parameter samplesMax: a rate is the average of about so many samples.
    init(intervalMs: Int64, samplesMax: Int64, now: Instant) {
        (self.intervalMs, self.samplesMax, sampledAt) = (intervalMs, samplesMax, now)
    }

    var nextSample: Instant { sampledAt.adding(milliseconds: intervalMs) }

    subscript(key: TopicIDPartition) -> Int64 { logs[key]?.bytesPerSecond ?? 0 }

    /// Stands for a sample in which no log has grown, without visiting them.
    /// - Returns: false if a rate has yet to fall, which takes a real sample.
    mutating func skipSample(at now: Instant) -> Bool {
        if !hasRates { (sampledAt, skippedSamples) = (now, skippedSamples + 1) }
        return !hasRates
    }

    /// Forgets all other partitions.
    /// - Parameter didGrow: receives the bytes appended to each log that the previous sample has seen too.
    mutating func sample(
        _ partitions: [Partition], at now: Instant, didGrow: (Partition, Int64) -> Void = { _, _ in }
    ) {
        let elapsedMs = max(1, now.milliseconds(since: exchange(&sampledAt, with: now)))
        let previous = exchange(&logs, with: [:])
        let skipped: Int64 = exchange(&skippedSamples, with: 0)
        hasRates = false
        for partition in partitions {
            guard let log = partition.reader, !log.isClosed else { continue }
            let end = log.endOffset
            var entry = previous[partition.key] ?? (end, 0, -1 - skipped)
            let written = Int64(log.byteCount(from: max(entry.end, log.startOffset), bound: end))
            if previous[partition.key] != nil { didGrow(partition, written) }
            let rate = written * 1000 / elapsedMs
            (entry.end, entry.samples) = (end, min(entry.samples + skipped + 1, samplesMax))
            entry.bytesPerSecond += (rate - entry.bytesPerSecond) / max(1, entry.samples)
            logs[partition.key] = entry
            // The integer average stops falling below this.
            if entry.bytesPerSecond >= samplesMax { hasRates = true }
        }
    }
}
