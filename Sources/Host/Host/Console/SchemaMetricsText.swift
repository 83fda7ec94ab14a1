import BrokerRuntime

/// The metrics of the schema registry in Prometheus' text format.
enum SchemaMetricsText {
    @_optimize(none)
    static func render(_ text: inout String, _ values: SchemaMetrics.Values) {
        let gauges: [(String, Int, String)] = [
            ("schemas", values.schemas, "Schema ids that this broker has loaded."),
            (
                "subjects", values.subjects,
                "Subjects that this broker has loaded, including soft-deleted ones."
            ),
            (
                "ignored_records", values.ignoredRecords,
                "Records of _schemas that are malformed or conflict with earlier ones."
            ),
            ("unavailable", values.isFailing ? 1 : 0, "1 while this broker cannot read _schemas."),
        ]
        for (name, value, help) in gauges {
            PrometheusText.gauge(&text, "broker_registry_\(name)", help, Double(value))
        }
        let name = "broker_schema_violations_total"
        PrometheusText.head(&text, name, "counter", "Produced records that failed schema validation.")
        for (topic, entry) in values.violations.sorted(by: { $0.key < $1.key }) {
            text += "\(name)\(PrometheusText.labels(["topic": topic])) \(entry.count)\n"
        }
    }
}
