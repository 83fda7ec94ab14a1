/// Counts latencies in microseconds, in log-linear buckets. Adding two histograms of one precision loses nothing.
package struct LatencyHistogram {
    /// The base-2 logarithm of the number of buckets for each power of two.
    package enum Precision: Int {
        case percent = 7
        case permille = 10
    }

    package private(set) var count: Int = 0
    package private(set) var maximum: Int = 0
    package private(set) var sum: Double = 0
    private let bits: Int
    private var counts: [Int] = []

    package init(_ precision: Precision) { bits = precision.rawValue }

    /// The inverse of `buckets` and `sum`.
    package init(_ precision: Precision, buckets: [(value: Int, count: Int)], sum: Double) {
        self.init(precision)
        for bucket in buckets { record(bucket.value, count: bucket.count) }
        self.sum = sum
    }

    package var mean: Double { count == 0 ? 0 : sum / Double(count) }

    /// The buckets in use, each with its highest value.
    package var buckets: [(value: Int, count: Int)] {
        counts.indices.compactMap { counts[$0] == 0 ? nil : (highestValue(in: $0), counts[$0]) }
    }

    mutating func record(_ value: Int, count added: Int) {
        let shift = max(0, Int.bitWidth - 1 - bits - value.leadingZeroBitCount)
        let bucket = shift &<< bits + value &>> shift
        if bucket >= counts.count { counts += repeatElement(0, count: bucket + 1 - counts.count) }
        counts[bucket] += added
        count += added
        sum += Double(value) * Double(added)
        maximum = max(maximum, value)
    }

    package mutating func add(_ other: LatencyHistogram) {
        let total = sum + other.sum
        for bucket in other.buckets { record(bucket.value, count: bucket.count) }
        sum = total
    }

    /// By nearest rank. 0 if the histogram is empty.
    package func value(atPercentile percentile: Double) -> Int {
        var remaining = max(1, Int((percentile.nextDown / 100 * Double(count)).rounded(.up)))
        let bucket = counts.firstIndex {
            remaining -= $0
            return remaining <= 0
        }
        return bucket.map(highestValue) ?? maximum
    }

    private func highestValue(in bucket: Int) -> Int {
        let shift = max(0, bucket >> bits - 1)
        return min(maximum, (bucket - shift << bits + 1) << shift - 1)
    }
}
