import HashTreeCollections
import Vocabulary

/// Checks the group configs that came with streams groups (KIP-1071).
enum StreamsConfig {
    /// Controllers of earlier releases reject any change to a resource that has one of these.
    private static let gated: Set<String> = [
        "streams.initial.rebalance.delay.ms", "streams.assignment.interval.ms",
        "streams.assignor.offload.enable", "consumer.assignor.offload.enable",
    ]

    /// - Parameter values: those that a request sets.
    static func check(_ values: [(name: String, value: String)], _ configs: EffectiveConfigs)
        throws(MetadataError)
    {
        for (name, value) in values {
            if gated.contains(name) { try configs.image.require(.streamsGroups) }
            let limit = configs.number("group.streams.max.standby.replicas")
            if name == "streams.num.standby.replicas", Int(ConfigDefinition.trimmed(value)) ?? 0 > limit {
                throw MetadataError(
                    .invalidConfig,
                    "\(name) must not exceed group.streams.max.standby.replicas, which is \(limit).")
            }
        }
    }
}

extension ClusterImage {
    package var supportsStreamsGroups: Bool { features[FeatureRange.streamsVersion] ?? 0 >= 1 }
}
