import HashTreeCollections
import Vocabulary

/// Checks the group configs that came with streams groups (KIP-1071).
enum StreamsConfig {
    /// - Parameter values: those that a request sets.
    static func check(_ values: [(name: String, value: String)], _ configs: EffectiveConfigs)
        throws(MetadataError)
    {
        for (name, value) in values {
            if ConfigCatalogue.gatedStreamsConfigs.contains(name) {
                try configs.image.require(.streamsGroups)
            }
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
