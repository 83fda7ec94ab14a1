import Histogram
import Vocabulary

/// What one client of a bench counted.
package struct BenchTally {
    /// Records and bytes of keys and values that were acknowledged, or that were read.
    package var records = 0
    package var bytes = 0
    /// Bytes of batches, as they were sent or read.
    package var batchBytes = 0
    package var requests = 0
    package var errors: [String: Int] = [:]
    package var failedRecords = 0
    /// False where `records` were only sent.
    package var isAcknowledged = true
    /// In microseconds.
    private var latency = Histogram<UInt64>(
        lowestDiscernibleValue: 1, highestTrackableValue: 3_600_000_000,
        numberOfSignificantValueDigits: .three)
    package var latencyKind = ""
    /// Also receives every latency, if set.
    var interval: IntervalLatency?

    package init() {}

    package var latencyCount: UInt64 { latency.totalCount }
    package var latencyMaxMs: Double { Double(latency.max) / 1000 }
    package var latencyMeanMs: Double { latency.mean / 1000 }

    package func latencyMs(_ percentile: Double) -> Double {
        Double(latency.valueAtPercentile(percentile)) / 1000
    }

    package mutating func took(_ nanoseconds: Int64, count: Int = 1) {
        let value = UInt64(min(max(1, nanoseconds / 1_000), 3_599_000_000))
        guard count > 0 else { return }
        latency.record(value, count: UInt64(count))
        interval?.record(microseconds: UInt32(value), count: UInt64(count))
    }

    mutating func failed(_ error: String, records: Int) {
        errors[error, default: 0] += 1
        failedRecords += records
    }

    package mutating func add(_ other: BenchTally, withLatency: Bool = true) {
        records += other.records
        bytes += other.bytes
        batchBytes += other.batchBytes
        requests += other.requests
        failedRecords += other.failedRecords
        isAcknowledged = isAcknowledged && other.isAcknowledged
        for (error, count) in other.errors { errors[error, default: 0] += count }
        if withLatency { latency.add(other.latency) }
        if latencyKind.isEmpty { latencyKind = other.latencyKind }
    }
}
