import BenchLoad
import ClientRuntime
import CommandSupport
import JSONValues

/// Latency in milliseconds, for people and for programs.
extension LatencyHistogram {
    private static let percentiles: [(name: String, value: Double)] = [
        ("p50", 50), ("p90", 90), ("p99", 99), ("p99.9", 99.9), ("p99.99", 99.99),
    ]

    func milliseconds(at percentile: Double) -> Double { Double(value(atPercentile: percentile)) / 1000 }

    func rows(of latencyKind: String) -> [[String]] {
        guard count > 0 else { return [] }
        var name = "latency (\(latencyKind))"
        var rows: [[String]] = []
        for percentile in Self.percentiles {
            rows.append([name, fixed(milliseconds(at: percentile.value), 3), "ms \(percentile.name)"])
            name = ""
        }
        rows.append(["", fixed(milliseconds(at: 100), 3), "ms max"])
        return rows
    }

    func summary(of latencyKind: String) -> JSON {
        var pairs: [(String, JSON)] = [
            ("of", .string(latencyKind)), ("count", .int(Int64(count))),
        ]
        if count > 0 {
            pairs += Self.percentiles.map { ($0.name, .number(milliseconds(at: $0.value))) }
            pairs += [
                ("max", .number(milliseconds(at: 100))), ("mean", .number(mean / 1000)),
            ]
        }
        return .object(pairs)
    }

    /// Eleven percentiles for each further nine (from 0, 90, 99 and so on), as far as the count resolves them.
    var resolvedPercentiles: [Double] {
        let remainders: [Double] = [100, 90, 80, 70, 60, 50, 40, 30, 25, 20, 15]
        let scales: [Double] = [1, 10, 100, 1_000, 10_000, 100_000]
        return scales.flatMap { scale in
            remainders.filter { $0 * Double(count) >= 100 * scale }.map { (100 * scale - $0) / scale }
        }
    }

    var distribution: JSON {
        let percentiles = resolvedPercentiles
        return .object([
            ("percentile", .array(percentiles.map { .number($0) })),
            ("ms", .array(percentiles.map { .number(milliseconds(at: $0)) })),
        ])
    }
}
