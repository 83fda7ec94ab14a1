import Telemetry
import Vocabulary

/// The metrics that clients have pushed, in Prometheus' text format.
enum TelemetryText {
    static func render(_ text: inout String, _ snapshot: TelemetrySnapshot) {
        renderTotals(&text, snapshot)
        // The samples of a metric must be adjacent.
        var samples: [String: String] = [:]
        for (labels, series) in snapshot.instances.sorted(by: { $0.labels < $1.labels }) {
            for one in series {
                samples[one.key.name, default: ""] +=
                    "\(one.key.name){\(labels.text)\(one.key.labels.text)} \(number(one.value))\n"
            }
        }
        for (name, lines) in samples.sorted(by: { $0.key < $1.key }) {
            PrometheusText.head(
                &text, name, Series.isCounter(name) ? "counter" : "gauge", "Reported by clients.")
            text += lines
        }
    }

    @_optimize(none)
    private static func renderTotals(_ text: inout String, _ snapshot: TelemetrySnapshot) {
        PrometheusText.gauge(
            &text, "broker_telemetry_instances", "Client instances whose metrics this broker exports.",
            Double(snapshot.instances.count))
        PrometheusText.gauge(
            &text, "broker_telemetry_series", "Series exported for clients; limited by telemetry.max.series.",
            Double(snapshot.instances.reduce(0) { $0 + $1.series.count }))
        let name = "broker_telemetry_dropped_series_total"
        PrometheusText.head(
            &text, name, "counter", "Series of clients that were refused or evicted, counted at each push.")
        for reason in DropReason.allCases {
            text +=
                "\(name)\(PrometheusText.labels(["reason": reason.rawValue])) \(snapshot.dropped[reason] ?? 0)\n"
        }
    }

    private static func number(_ value: Double) -> String {
        value.isFinite ? "\(value)" : value.isNaN ? "NaN" : value > 0 ? "+Inf" : "-Inf"
    }
}
