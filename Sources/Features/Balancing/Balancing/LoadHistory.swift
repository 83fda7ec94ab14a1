package import Vocabulary

/// One replica's size and write rate over days. Retention makes the size a sawtooth and traffic comes in bursts, so a
/// placement that is based on one sample is soon wrong.
package struct LoadHistory: Sendable {
    package struct Sample {
        package var bytes: Int64
        /// The largest segment but the active one. Retention deletes about so much at once.
        package var segmentBytes: Int64 = 0
        /// `retention.bytes` and `retention.ms` of the local log. -1 for no limit.
        package var retention: (bytes: Int64, ms: Int64) = (-1, -1)

        package init(bytes: Int64) { self.bytes = bytes }
    }

    private struct Peaks {
        var bytes: Int64 = 0
        var segmentBytes: Int64 = 0
    }

    /// Covers a day's swing of traffic.
    private static let meanMs: Int64 = 86_400_000
    /// Covers a week's swing, and the default lifetime of a segment.
    private static let peakMs: Int64 = 8 * meanMs

    /// The time that `meanBytesPerSecond` covers.
    package private(set) var observedMs: Int64 = 0
    private var mean: Double = 0
    private var current: Peaks = Peaks()
    private var previous: Peaks = Peaks()
    private var currentAgeMs: Int64 = 0
    private var retention: (bytes: Int64, ms: Int64) = (-1, -1)

    package init() {}

    package init(_ input: inout FieldReader) throws(FieldError) {
        (observedMs, mean, currentAgeMs) = try (input.zigzag64(), Double(input.zigzag64()), input.zigzag64())
        current = try Peaks(bytes: input.zigzag64(), segmentBytes: input.zigzag64())
        previous = try Peaks(bytes: input.zigzag64(), segmentBytes: input.zigzag64())
        retention = try (input.zigzag64(), input.zigzag64())
    }

    package func write(to output: inout FieldWriter) {
        for value in [
            observedMs, meanBytesPerSecond, currentAgeMs, current.bytes, current.segmentBytes, previous.bytes,
            previous.segmentBytes, retention.bytes, retention.ms,
        ] { output.put(zigzag: value) }
    }

    package var meanBytesPerSecond: Int64 { Int64(mean) }

    /// - Parameter written: the bytes appended since the previous sample.
    package mutating func add(_ sample: Sample, written: Int64, afterMs elapsedMs: Int64) {
        if elapsedMs > 0 {
            mean = (mean * Double(observedMs) + Double(written) * 1000) / Double(observedMs + elapsedMs)
        }
        observedMs = min(observedMs + elapsedMs, Self.meanMs)
        currentAgeMs += elapsedMs
        if currentAgeMs >= Self.peakMs { (previous, current, currentAgeMs) = (current, Peaks(), 0) }
        if retention != sample.retention {
            (previous, current, retention) = (Peaks(), Peaks(), sample.retention)
        }
        current = Peaks(
            bytes: max(current.bytes, sample.bytes),
            segmentBytes: max(current.segmentBytes, sample.segmentBytes))
    }

    /// The size that the log is expected to reach again.
    package func peakBytes(now sample: Sample) -> Int64 {
        let known: [Peaks] = retention == sample.retention ? [current, previous] : []
        let segment: Int64 = known.map(\.segmentBytes).reduce(sample.segmentBytes, max)
        // A backfill that has expired must not hold space for weeks.
        var peak: Int64 = min(known.map(\.bytes).reduce(0, max), 2 * sample.bytes + segment)
        // A log at its size limit grows by one segment before the oldest is deleted.
        if (0...sample.bytes).contains(sample.retention.bytes) {
            peak = max(peak, sample.retention.bytes + segment)
        }
        return max(peak, sample.bytes)
    }
}
