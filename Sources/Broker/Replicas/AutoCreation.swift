import BrokerRuntime
import Configuration
import Controller
import CoreProperties
import HashTreeCollections
import Metadata
import Vocabulary

/// Decides whose configuration describes a topic that is created automatically.
///
/// Normally the controller's does. Where the controllers are separate nodes, operators set these properties on the
/// brokers, because Kafka reads them there.
struct AutoCreation {
    private let image: ClusterImage
    private let config: BrokerConfig

    init(_ image: ClusterImage, _ config: BrokerConfig) {
        self.image = image
        self.config = config
    }

    @_optimize(none)
    func command(for names: [String]) -> MetadataCommand {
        guard !image.controllers.isEmpty, names.contains(where: isConfiguredHere) else {
            return .autoCreateTopics(names)
        }
        let local = Controller(
            image: image, seed: 0, broker: config.nodeID, staticProperties: config.properties,
            catalogues: config.catalogues)
        func number(_ setting: Setting<Int>) -> Int {
            config.properties[setting.name] == nil ? -1 : local.configs[setting]
        }
        let topics = names.map { name in
            if TopicName.isInternal(name) { return local.defaults(of: name) }
            return NewTopic(
                name: name, partitionCount: Int32(clamping: number(NodeProperties.numPartitions)),
                replicationFactor: Int16(clamping: number(NodeProperties.defaultReplicationFactor)))
        }
        return .createTopics(topics, validateOnly: false)
    }

    private func isConfiguredHere(_ topic: String) -> Bool {
        let settings = InternalTopic(named: topic).map(\.properties).map {
            [$0.partitions, $0.replicas, $0.minISR, $0.segmentBytes].compactMap { $0 }
        }
        return (settings ?? [NodeProperties.numPartitions, NodeProperties.defaultReplicationFactor]).contains
        {
            config.properties[$0.name] != nil
        }
    }
}
