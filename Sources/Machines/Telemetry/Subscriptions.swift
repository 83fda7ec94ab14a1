import Coordinators
import HashTreeCollections
package import Metadata
import Records
package import Vocabulary

/// What one client is asked to push: the union of the subscriptions that match it.
package struct RequestedMetrics: Equatable, Sendable {
    package static let defaultIntervalMs: Int32 = 300_000

    /// Sorted. `*` alone stands for all metrics.
    package let prefixes: [ExactText]
    package let intervalMs: Int32

    package init(prefixes: [ExactText], intervalMs: Int32) {
        self.prefixes = prefixes.contains("*") ? ["*"] : Set(prefixes).sorted()
        self.intervalMs = intervalMs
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
            let match = (config["match"] ?? "").exact
            var selectors = previous[resource]?.selectors
            if previous[resource]?.match != match {
                selectors = try? Self.compile(match.text)
                if selectors == nil { invalid.append(resource.name) }
            }
            let interval = Int32(ConfigDefinition.trimmed(config["interval.ms"] ?? ""))
            subscriptions[resource] = Subscription(
                prefixes: ConfigDefinition.list(config["metrics"] ?? "").filter { !$0.isEmpty }.map(\.exact),
                intervalMs: interval ?? RequestedMetrics.defaultIntervalMs, match: match, selectors: selectors
            )
        }
        return invalid
    }

    /// - Parameter attributes: of a client, by their names in `match`.
    package func requested(from attributes: [String: String]) -> RequestedMetrics {
        let matching = subscriptions.values.filter {
            $0.selectors?.allSatisfy { $0.pattern.matches(attributes[$0.attribute] ?? "") } ?? false
        }
        return RequestedMetrics(
            prefixes: matching.flatMap(\.prefixes),
            intervalMs: matching.map(\.intervalMs).min() ?? RequestedMetrics.defaultIntervalMs)
    }

    /// The controller checks the attributes, and that each entry has two parts.
    private static func compile(_ match: String) throws(NamePattern.Problem) -> [Selector] {
        var selectors: [Selector] = []
        for entry in ConfigDefinition.list(match) {
            let parts = entry.exact.split(separator: "=").map(ConfigDefinition.trimmed)
            if parts.count == 2 { selectors.append((parts[0], try NamePattern(parts[1]))) }
        }
        return selectors
    }
}
