import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Vocabulary

/// Applies `log.remote.storage.enable=true`. `DefaultBackups` applies if it is not set.
///
/// Unlike other defaults, it is stored on each topic. Turning tiering off deletes remote records, so it must not follow
/// from a change of the default, or from a broker whose file has another value.
struct TieringDefault {
    private static let enable: String = TopicProperties.remoteStorageEnable.name

    private let configs: EffectiveConfigs

    /// Nil unless the default is on.
    init?(_ configs: EffectiveConfigs) {
        guard configs[NodeProperties.tiersByDefault] == true, configs.hasRemoteStorage else { return nil }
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
        let image: ClusterImage = configs.image
        return image.topicsByName.flatMap { topic -> [MetadataRecord] in
            guard let config = validConfig(for: topic.name, with: image.config(.topic(topic.name))) else {
                return []
            }
            let record: MetadataRecord = .configSet(
                .topic(topic.name), name: config.name, value: config.value)
            guard image.remote.isBackedUpByDefault(topic.id) else { return [record] }
            return [record, .remote(.defaultBackup(topic.id, isOn: false))]
        }
    }
}
