import Vocabulary

/// What the clients of a bench counted.
package struct BenchTally {
    /// Records and bytes of keys and values that were acknowledged, or that were read.
    package var records = 0
    package var bytes = 0
    /// Bytes of batches, as they were sent or read.
    package var batchBytes = 0
    package var requests = 0
    package var errors: [String: Int] = [:]
    package var failedRecords = 0
    package private(set) var latency = LatencyHistogram(.permille)
    package var latencyKind = ""
    /// Also receives every latency, if set.
    var interval: IntervalLatency?

    package init() {}

    package mutating func took(_ nanoseconds: Int64, count: Int = 1) {
        guard count > 0 else { return }
        let value = Int(max(1, nanoseconds / 1_000))
        latency.record(value, count: count)
        interval?.record(microseconds: value, count: count)
    }

    package mutating func failed(_ error: String, records: Int) {
        errors[error, default: 0] += 1
        failedRecords += records
    }

    package mutating func add(_ other: BenchTally) {
        records += other.records
        bytes += other.bytes
        batchBytes += other.batchBytes
        requests += other.requests
        failedRecords += other.failedRecords
        for (error, count) in other.errors { errors[error, default: 0] += count }
        latency.add(other.latency)
        if latencyKind.isEmpty { latencyKind = other.latencyKind }
    }
}
