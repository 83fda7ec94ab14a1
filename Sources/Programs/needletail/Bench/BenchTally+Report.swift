import ClientRuntime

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
}
