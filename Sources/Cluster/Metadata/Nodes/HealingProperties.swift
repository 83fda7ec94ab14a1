package import Configuration

/// The balancer's properties that the controller reads too.
package enum HealingProperties {
    package static let mode: Setting<String> = .init(
        "balancer.mode", "repair", in: .oneOf(["off", "repair", "full"]), reach: .clusterWide,
        "What the cluster does without a command. repair replaces the replicas and votes of lost nodes, and relieves filling disks; if you set it, it also fixes racks. full also uses new brokers and evens out load. Needletail only."
    )
    package static let brokerTimeoutMs: Setting<Int64> = .init(
        "balancer.broker.timeout.ms", 1_800_000, in: .atLeast(1000), reach: .clusterWide,
        "How long a node may be away before it counts as lost, unless it is in maintenance. Needletail only.")
}

extension EffectiveConfigs {
    package var healsAutomatically: Bool { ConfigDefinition.trimmed(self[HealingProperties.mode]) != "off" }
}
