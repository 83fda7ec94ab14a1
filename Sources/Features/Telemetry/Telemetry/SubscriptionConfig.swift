import Configuration
import HashTreeCollections
package import Metadata
import Vocabulary

/// The rules for the configs of a client metrics subscription (KIP-714).
package enum SubscriptionConfig: ConfigRules {
    /// The attributes of a client that `match` can select.
    private static let attributes: Set<String> = [
        "client_instance_id", "client_id", "client_software_name", "client_software_version",
        "client_source_address",
        "client_source_port",
    ]

    package static func check(_ proposal: ProposedConfigs) throws(MetadataError) -> [MetadataRecord] {
        guard proposal.resource.kind == .clientMetrics else { return [] }
        let value = proposal[TelemetryProperties.intervalMs]
        if !(100...3_600_000).contains(value) {
            throw MetadataError(
                .invalidRequest,
                "Invalid value \(value) for interval.ms, interval must be between 100 and 3600000 (1 hour)")
        }
        for pattern in proposal[TelemetryProperties.match] {
            let parts = pattern.exact.split(separator: "=").map { ConfigDefinition.trimmed($0) }
            guard parts.count == 2, attributes.contains(parts[0]) else {
                throw MetadataError(.invalidConfig, "Illegal client matching pattern: \(pattern)")
            }
        }
        return []
    }
}
