import BrokerRuntime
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
            image: image, seed: 0, broker: config.nodeID, staticProperties: config.properties)
        func number(_ name: String) -> Int {
            config.properties[name] == nil ? -1 : local.configs.number(name)
        }
        let topics = names.map { name in
            if TopicName.isInternal(name) { return local.defaults(of: name) }
            return NewTopic(
                name: name, partitionCount: Int32(clamping: number("num.partitions")),
                replicationFactor: Int16(clamping: number("default.replication.factor")))
        }
        return .createTopics(topics, validateOnly: false)
    }

    private func isConfiguredHere(_ topic: String) -> Bool {
        let prefix = [
            TopicName.consumerOffsets: "offsets.topic.", TopicName.transactionState: "transaction.state.log.",
            TopicName.shareGroupState: "share.coordinator.state.topic.",
        ][topic]
        let names = prefix.map { prefix in
            ["num.partitions", "replication.factor", "min.isr", "segment.bytes"].map { prefix + $0 }
        }
        return (names ?? ["num.partitions", "default.replication.factor"]).contains {
            config.properties[$0] != nil
        }
    }
}
