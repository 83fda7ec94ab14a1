import BrokerCore
package import Configuration
package import Metadata

extension ConfigCatalogues {
    /// The properties of the core and of every feature.
    package static let all: ConfigCatalogues = ConfigCatalogues(Features.types)

    convenience init(_ types: [any Feature.Type]) {
        self.init(
            features: [StorageProperties.all] + types.map { $0.properties },
            rules: types.compactMap { $0.configRules })
    }
}

/// For the server's start and the tools, which have no `BrokerConfig`.
extension ConfigCatalogue {
    package static var broker: ConfigCatalogue { ConfigCatalogues.all.broker }
    package static var topic: ConfigCatalogue { ConfigCatalogues.all.topic }
    package static var group: ConfigCatalogue { ConfigCatalogues.all.group }
    package static var clientMetrics: ConfigCatalogue { ConfigCatalogues.all.clientMetrics }
}
