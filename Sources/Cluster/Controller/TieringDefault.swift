import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Vocabulary

/// Applies `log.remote.storage.enable`.
///
/// Unlike other defaults, it is stored on each topic. Turning tiering off deletes remote records, so it must not follow
/// from a change of the default, or from a broker whose file has another value.
struct TieringDefault {
    private static let enable: String = TopicProperties.remoteStorageEnable.name

    private let configs: EffectiveConfigs

    /// Nil unless the default is on.
    init?(_ configs: EffectiveConfigs) {
        guard configs[NodeProperties.tiersByDefault], configs.hasRemoteStorage else { return nil }
        self.configs = configs
    }

    /// The config that a topic with these values inherits. Nil if it has its own, or is backed up without one.
    func config(for topic: String, with values: ConfigValues) -> (name: String, value: String)? {
        let isExempt: Bool =
            TopicName.isInternal(topic) || values[TopicProperties.schemaRegistryManaged.name] != nil
            // A demotion truncates, which is impossible after an upload.
            || values[MirrorConfig.demotion] != nil
        return isExempt || values[Self.enable] != nil ? nil : (Self.enable, "true")
    }

    /// Also nil if the topic's other configs rule tiering out. `cluster status` then names it.
    func validConfig(for topic: String, with values: ConfigValues) -> (name: String, value: String)? {
        guard let config = config(for: topic, with: values) else { return nil }
        var values: ConfigValues = values
        values[config.name] = config.value
        let proposal = ProposedConfigs(values, of: .topic(topic), configs)
        return (try? configs.catalogues.check(proposal)) == nil ? nil : config
    }

    var recordsForExistingTopics: [MetadataRecord] {
        configs.image.topicsByName.compactMap { topic in
            validConfig(for: topic.name, with: configs.image.config(.topic(topic.name))).map {
                .configSet(.topic(topic.name), name: $0.name, value: $0.value)
            }
        }
    }
}
