package import BrokerCore
package import BrokerRuntime
package import Configuration
package import Metadata
import Replicas
import Requests
import Telemetry
package import Vocabulary

/// The metrics that clients push (KIP-714), and the list of clients.
package struct TelemetryFeature: Feature {
    package static var properties: [ConfigDefinition] { TelemetryProperties.all }
    package static var configRules: (any ConfigRules.Type)? { SubscriptionConfig.self }

    package static var apis: [API] {
        [
            .data { GetTelemetrySubscriptionsHandler(loop: $0.loop, sessions: $0.part()) },
            .data { PushTelemetryHandler(loop: $0.loop, sessions: $0.part()) },
            .data { ListClientsHandler(loop: $0.loop, connections: $0.connections) },
        ]
    }

    private let shared: SharedTelemetry

    package init(broker: Broker) {
        shared = SharedTelemetry(seriesMax: broker.config[TelemetryProperties.maxSeries])
    }

    package func start(on services: DataServices) {
        services.loop.registry.add(shared)
        services.loop.registry.add(TelemetrySessions(loop: services.loop, connections: services.connections))
    }

    package func start(on services: ControlServices) {
        services.loop.configGuards[TelemetryProperties.match.name] = { resource, value, _ in
            guard resource.kind == .clientMetrics, let problem = value.flatMap(Subscriptions.problem) else {
                return nil
            }
            return MetadataError(.invalidConfig, "Invalid regular expression in match: \(problem)")
        }
    }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        let snapshot = shared.snapshot(at: now.instant)
        page.gauge(
            "broker_telemetry_instances", "Client instances whose metrics this broker exports.",
            snapshot.instances.count)
        page.gauge(
            "broker_telemetry_series", "Series exported for clients; limited by telemetry.max.series.",
            snapshot.instances.reduce(0) { $0 + $1.series.count })
        page.add(
            .counter, "broker_telemetry_dropped_series_total",
            "Series of clients that were refused or evicted, counted at each push.", by: ["reason"],
            DropReason.allCases.map { ([$0.rawValue], snapshot.dropped[$0] ?? 0) })
        // The samples of a metric must be adjacent.
        var samples: [String: String] = [:]
        for (labels, series) in snapshot.instances.sorted(by: { $0.labels < $1.labels }) {
            for one in series {
                let value =
                    one.value.isFinite
                    ? "\(one.value)" : one.value.isNaN ? "NaN" : one.value > 0 ? "+Inf" : "-Inf"
                samples[one.key.name, default: ""] +=
                    "\(one.key.name){\(labels.text)\(one.key.labels.text)} \(value)\n"
            }
        }
        for (name, lines) in samples.sorted(by: { $0.key < $1.key }) {
            page.add(
                Series.isCounter(name) ? .counter : .gauge, name, "Reported by clients.", escapedLines: lines)
        }
    }
}
