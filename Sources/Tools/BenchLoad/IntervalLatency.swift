/// The latencies of the current interval of a `BenchTimeline`.
///
/// All clients share one, so the cost of ending an interval does not grow with their number. It has its own
/// log-linear buckets, because a second `Histogram` would add 30 ns to every record.
package final class IntervalLatency {
    package struct Summary {
        package let p50Ms: Double
        package let p99Ms: Double
        package let maxMs: Double
    }

    /// 128 buckets for each power of two keep the error under 1%.
    private static var precisionBits: Int { 7 }
    /// Enough for every `UInt32`.
    private static var bucketCount: Int { (33 - precisionBits) << precisionBits }

    // Constant pointers need no exclusivity or uniqueness checks.
    private let counts = UnsafeMutableBufferPointer<UInt64>.allocate(capacity: IntervalLatency.bucketCount)
    private let highest = UnsafeMutablePointer<UInt32>.allocate(capacity: 1)
    private var previous: (counts: [UInt64], highest: UInt32) = ([], 0)

    init() {
        counts.initialize(repeating: 0)
        highest.initialize(to: 0)
    }

    deinit {
        counts.deallocate()
        highest.deallocate()
    }

    func record(microseconds: UInt32, count: UInt64) {
        counts[Self.bucket(of: microseconds)] += count
        highest.pointee = max(highest.pointee, microseconds)
    }

    /// Makes the previous interval part of the current one.
    func reopenPrevious() {
        for (bucket, count) in previous.counts.enumerated() { counts[bucket] += count }
        highest.pointee = max(highest.pointee, previous.highest)
    }

    /// Nil if the interval has no latencies.
    func endInterval() -> Summary? {
        let maximum = highest.pointee
        let used = Array(counts[...Self.bucket(of: maximum)])
        previous = (used, maximum)
        counts.update(repeating: 0)
        highest.pointee = 0

        let total = used.reduce(0, +)
        if total == 0 { return nil }
        func milliseconds(atPercentile percentile: UInt64) -> Double {
            var seen: UInt64 = 0
            let bucket = used.firstIndex {
                seen += $0
                return seen * 100 >= total * percentile
            }
            return Double(min(Self.highestValue(in: bucket ?? used.count), Int(maximum))) / 1000
        }
        return Summary(
            p50Ms: milliseconds(atPercentile: 50), p99Ms: milliseconds(atPercentile: 99),
            maxMs: Double(maximum) / 1000)
    }

    private static func bucket(of value: UInt32) -> Int {
        let shift = max(0, 31 - precisionBits - value.leadingZeroBitCount)
        return shift << precisionBits + Int(value) >> shift
    }

    private static func highestValue(in bucket: Int) -> Int {
        let shift = max(0, bucket >> precisionBits - 1)
        return (bucket - shift << precisionBits + 1) << shift - 1
    }
}
