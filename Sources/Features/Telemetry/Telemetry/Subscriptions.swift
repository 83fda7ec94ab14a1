import Configuration
import Coordinators
import HashTreeCollections
package import Metadata
import Records
package import Vocabulary

/// What one client is asked to push: the union of the subscriptions that match it.
package struct RequestedMetrics: Equatable, Sendable {
    package static let defaultIntervalMs: Int32 = TelemetryProperties.intervalMs.defaultValue

    /// Sorted. `*` alone stands for all metrics.
    package let prefixes: [ExactText]
    /// At most the default, as in Kafka. librdkafka's timer overflows at 36 minutes, and then pushes without a pause.
    package let intervalMs: Int32
    /// The client is asked for everything, and the broker applies the prefixes.
    let filtersOnBroker: Bool

    package init(prefixes: [ExactText], intervalMs: Int32, filtersOnBroker: Bool = false) {
        self.filtersOnBroker = filtersOnBroker
        self.prefixes = prefixes.contains("*") ? ["*"] : Set(prefixes).sorted()
        self.intervalMs = min(intervalMs, Self.defaultIntervalMs)
    }

    package var prefixesForClient: [String] {
        filtersOnBroker && !prefixes.isEmpty ? ["*"] : prefixes.map(\.text)
    }

    /// How long a push stays valid, as in Kafka.
    package var lifetimeMs: Int64 { max(60_000, 3 * Int64(intervalMs)) }

    /// The same on every broker, so that a client can continue at another one.
    package func subscriptionID(for instance: UUID128) -> Int32 {
        let text = "\(instance),\(intervalMs)," + prefixes.map(\.text).joined(separator: ",")
        return Int32(bitPattern: Array(text.utf8).withUnsafeBytes { crc32c($0) })
    }

    func includes(_ name: String) -> Bool {
        prefixes.contains { $0 == "*" || name.exact.hasPrefix($0.text) }
    }
}

/// The cluster's client metrics subscriptions (KIP-714), with their patterns compiled.
package struct Subscriptions {
    private typealias Selector = (attribute: String, pattern: NamePattern)

    private struct Subscription {
        let prefixes: [ExactText]
        let intervalMs: Int32
        let match: ExactText
        /// Nil if a pattern is invalid. Earlier releases stored them unchecked.
        let selectors: [Selector]?
    }

    private var subscriptions: [ConfigResource: Subscription] = [:]

    package init() {}

    /// Why a value of `match` does not compile, or nil.
    package static func problem(inMatch value: String) -> String? {
        do { _ = try compile(value) } catch { return error.message }
        return nil
    }

    /// Compiles only the patterns that have changed.
    /// - Returns: the changed subscriptions that have an invalid pattern, and so match no client.
    package mutating func update(from image: ClusterImage) -> [String] {
        let previous = exchange(&subscriptions, with: [:])
        var invalid: [String] = []
        for resource in image.telemetrySubscriptions.sorted() {
            let config = image.config(resource)
            let match = (config[TelemetryProperties.match.name] ?? "").exact
            var selectors = previous[resource]?.selectors
            if previous[resource]?.match != match {
                selectors = try? Self.compile(match.text)
                if selectors == nil { invalid.append(resource.name) }
            }
            let (interval, metrics) = (TelemetryProperties.intervalMs, TelemetryProperties.metrics)
            subscriptions[resource] = Subscription(
                prefixes: metrics.value(from: config[metrics.name]).filter { !$0.isEmpty }.map(\.exact),
                intervalMs: interval.value(from: config[interval.name]), match: match, selectors: selectors
            )
        }
        return invalid
    }

    /// - Parameter attributes: of a client, by their names in `match`.
    package func requested(from attributes: [String: String]) -> RequestedMetrics {
        let matching = subscriptions.values.filter {
            $0.selectors?.allSatisfy { $0.pattern.matches(attributes[$0.attribute] ?? "") } ?? false
        }
        // librdkafka has few metrics. Before 2.11 it honours only the last prefix, and if that matches none, it sends a
        // malformed push or aborts (librdkafka #5105, #4912, #4833).
        let software =
            (attributes["client_software_name"] ?? "") + (attributes["client_software_version"] ?? "")
        return RequestedMetrics(
            prefixes: matching.flatMap(\.prefixes),
            intervalMs: matching.map(\.intervalMs).min() ?? RequestedMetrics.defaultIntervalMs,
            filtersOnBroker: software.contains("rdkafka") || software.hasPrefix("confluent-kafka"))
    }

    /// The controller checks the attributes, and that each entry has two parts.
    private static func compile(_ match: String) throws(NamePattern.Problem) -> [Selector] {
        var selectors: [Selector] = []
        for entry in ConfigDefinition.list(match) {
            let parts = entry.exact.split(separator: "=").map(ConfigDefinition.trimmed)
            guard parts.count == 2 else { continue }
            // As in Kafka, an attribute's last pattern counts.
            selectors.removeAll { $0.attribute == parts[0] }
            selectors.append((parts[0], try NamePattern(parts[1])))
        }
        return selectors
    }
}
