import BenchLoad
import JSONValues

/// The result of `bench run` in the format that OMB's chart scripts read.
struct OMBResult {
    private static let periodSeconds: Double = 10
    private static let percentiles: [(suffix: String, value: Double)] = [
        ("50pct", 50), ("75pct", 75), ("95pct", 95), ("99pct", 99), ("999pct", 99.9), ("9999pct", 99.99),
        ("Max", 100),
    ]

    private let result: BenchResult
    private var periods: [BenchTimeline.Sample]

    init(_ result: BenchResult) {
        self.result = result
        // A short remainder joins the last period.
        let ends = Array(
            stride(
                from: Self.periodSeconds, to: result.seconds - Self.periodSeconds / 2, by: Self.periodSeconds)
        )
        periods = (ends + [result.seconds]).map {
            BenchTimeline.Sample(
                seconds: $0, counts: .zero,
                latencies: result.latencies.map { _ in LatencyHistogram(.percent) })
        }
        periods.add(result.samples)
    }

    var json: JSON {
        func option(_ name: String) -> JSON { JSON.object(result.options)[name] ?? .null }
        let head: JSON = [
            "workload": option("name"), "driver": option("driver"), "messageSize": option("recordSize"),
            "topics": option("topics"),
            "partitions": option("partitions"), "producersPerTopic": option("producersPerTopic"),
            "consumersPerTopic": option("consumersPerSubscription"), "publishRate": rates(\.acknowledged),
            "publishErrorRate": rates(\.failed, atEnd: result.books?.unfinished ?? 0),
            "consumeRate": rates(\.consumed),
            "backlog": periods.backlogJSON,
        ]
        return .object(
            head.members + family("publishLatency", .publish) + family("publishDelayLatency", .sendDelay)
                + family("endToEndLatency", .consumption))
    }

    private func rates(_ count: (BenchTimeline.Counts) -> Int, atEnd extra: Int = 0) -> JSON {
        .array(
            zip(periods, [0] + periods.map(\.seconds)).map { period, start in
                .number(
                    Double(count(period.counts) + (period.seconds == result.seconds ? extra : 0))
                        / (period.seconds - start))
            })
    }

    /// OMB gives the delay in whole microseconds, and the others in milliseconds.
    private func family(_ name: String, _ kind: BenchMeter.Latency) -> Described {
        func value(_ histogram: LatencyHistogram, at percentile: Double) -> JSON {
            kind == .sendDelay
                ? .of(histogram.value(atPercentile: percentile))
                : .number(histogram.milliseconds(at: percentile))
        }
        let (whole, aggregated) = (
            result.latencies[kind.rawValue], "aggregated" + name.prefix(1).uppercased() + name.dropFirst()
        )
        func fields(_ suffix: String, _ figure: (LatencyHistogram) -> JSON) -> Described {
            [
                (name + suffix, .array(periods.map { figure($0.latencies[kind.rawValue]) })),
                (aggregated + suffix, figure(whole)),
            ]
        }
        var all = fields("Avg") { .number($0.mean / (kind == .sendDelay ? 1 : 1000)) }
        for (suffix, percentile) in Self.percentiles { all += fields(suffix) { value($0, at: percentile) } }
        let quantiles: Described = (whole.resolvedPercentiles + [100]).map {
            (String($0), value(whole, at: $0))
        }
        return all + [(aggregated + "Quantiles", .object(quantiles))]
    }
}
