import BenchLoad
import JSONValues

/// The columns of `series` in a JSON result. Each has one element per interval.
extension [BenchTimeline.Sample] {
    var secondsJSON: JSON { .array(map { .number($0.seconds) }) }

    func countsJSON(_ count: (BenchTimeline.Counts) -> Int) -> JSON { .array(map { .of(count($0.counts)) }) }

    var backlogJSON: JSON {
        var size = 0
        return countsJSON {
            size += $0.backlog
            // A record can be read before its acknowledgement arrives.
            return Swift.max(0, size)
        }
    }

    /// - Parameter kind: an index into `latencies`.
    func latencyJSON(kind: Int) -> JSON {
        func column(_ percentile: Double) -> JSON {
            .array(
                map { $0.latencies[kind] }.map {
                    $0.count == 0 ? .null : .number($0.milliseconds(at: percentile))
                })
        }
        return ["p50": column(50), "p99": column(99), "max": column(100)]
    }

    /// Adds each of the other intervals to the one that contains its middle.
    mutating func add(_ others: [BenchTimeline.Sample]) {
        var index = 0
        for (other, start) in zip(others, [0] + others.map(\.seconds)) {
            while index < count - 1, self[index].seconds < (start + other.seconds) / 2 { index += 1 }
            self[index].add(other)
        }
    }
}
