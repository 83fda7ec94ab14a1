/// Counts durations in four buckets per power of two, from 16 µs to a minute. A quantile is within 25 % of the truth.
///
/// Brokers exchange the counts, so the bucket bounds must not change.
package struct LatencyHistogram: Equatable, Sendable {
    private static let unitNanoseconds: Int64 = 4000
    private static let bucketCount: Int = 88

    /// Ends at the last bucket in use.
    package private(set) var counts: [Int32] = []

    package init(counts: [Int32] = []) { self.counts = counts.prefix(Self.bucketCount).map { max(0, $0) } }

    package var total: Int64 { counts.reduce(0) { $0 + Int64($1) } }

    package mutating func record(nanoseconds: Int64) {
        let units = max(4, nanoseconds / Self.unitNanoseconds)
        let shift = Int64.bitWidth - 3 - units.leadingZeroBitCount
        add(1, to: min(Self.bucketCount - 1, 4 * shift + Int(units >> shift & 3)))
    }

    package mutating func merge(_ other: LatencyHistogram) {
        for (bucket, count) in other.counts.enumerated() where count > 0 { add(count, to: bucket) }
    }

    /// Interpolates within a bucket.
    /// - Returns: nil if nothing was recorded.
    package func nanoseconds(atQuantile quantile: Double) -> Double? {
        var rank = quantile * Double(total)
        for (bucket, count) in counts.enumerated() where count > 0 {
            if rank <= Double(count) {
                let (low, high) = (Self.lowerBound(of: bucket), Self.lowerBound(of: bucket + 1))
                return low + (high - low) * rank / Double(count)
            }
            rank -= Double(count)
        }
        return nil
    }

    private static func lowerBound(of bucket: Int) -> Double {
        Double(Int64(4 + bucket % 4) << (bucket / 4) * unitNanoseconds)
    }

    private mutating func add(_ count: Int32, to bucket: Int) {
        while counts.count <= bucket { counts.append(0) }
        counts[bucket] = Int32(clamping: Int64(counts[bucket]) + Int64(count))
    }
}
