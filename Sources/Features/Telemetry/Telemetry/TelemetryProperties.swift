package import Configuration

/// The properties of client telemetry and its subscriptions (KIP-714).
package enum TelemetryProperties {
    package static let maxBytes: Setting<Int> = .init(
        "telemetry.max.bytes", 1 << 20, in: .atLeast(1),
        "Maximum size of a client's telemetry push, both compressed and decompressed.")
    package static let maxSeries: Setting<Int> = .init(
        "telemetry.max.series", 50_000, in: .atLeast(0),
        "Maximum number of series that this broker exports from clients' telemetry.")
    package static let intervalMs: Setting<Int32> = .init(
        "interval.ms", 300_000, of: .clientMetrics,
        "Interval between a client's metric pushes, from 100 to 3600000.")
    package static let metrics: Setting<[String]> = .init(
        "metrics", [], of: .clientMetrics, "Prefixes of the metric names to collect, or * for all.")
    package static let match: Setting<[String]> = .init(
        "match", [], of: .clientMetrics,
        "Clients to collect from, as a list of attribute=regex. Empty matches all.")

    package static let all: [ConfigDefinition] = .init(settings: [
        maxBytes, maxSeries, intervalMs, metrics, match,
    ])
}
