import BenchLoad
import ClientRuntime
import CommandSupport
import JSONValues

/// Latency in milliseconds, for people and for programs.
extension BenchTally {
    private static let percentiles: [(name: String, value: Double)] = [
        ("p50", 50), ("p90", 90), ("p99", 99), ("p99.9", 99.9), ("p99.99", 99.99),
    ]

    var latencyRows: [[String]] {
        guard latencyCount > 0 else { return [] }
        var name = "latency (\(latencyKind))"
        var rows: [[String]] = []
        for percentile in Self.percentiles {
            rows.append([name, fixed(latencyMs(percentile.value), 3), "ms \(percentile.name)"])
            name = ""
        }
        rows.append(["", fixed(latencyMaxMs, 3), "ms max"])
        return rows
    }

    var latencyJSON: JSON {
        var pairs: [(String, JSON)] = [
            ("of", .string(latencyKind)), ("count", .int(Int64(latencyCount))),
        ]
        if latencyCount > 0 {
            pairs += Self.percentiles.map { ($0.name, .number(latencyMs($0.value))) }
            pairs += [
                ("max", .number(latencyMaxMs)), ("mean", .number(latencyMeanMs)),
            ]
        }
        return .object(pairs)
    }

    /// Eleven percentiles for each further nine (from 0, 90, 99 and so on), as far as the count resolves them.
    var latencyDistributionJSON: JSON {
        let remainders: [Double] = [100, 90, 80, 70, 60, 50, 40, 30, 25, 20, 15]
        let scales: [Double] = [1, 10, 100, 1_000, 10_000, 100_000]
        let percentiles = scales.flatMap { scale in
            remainders.filter { $0 * Double(latencyCount) >= 100 * scale }.map { (100 * scale - $0) / scale }
        }
        return .object([
            ("percentile", .array(percentiles.map { .number($0) })),
            ("ms", .array(percentiles.map { .number(latencyMs($0)) })),
        ])
    }
}
