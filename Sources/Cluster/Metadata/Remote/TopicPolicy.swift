import Configuration
import CoreProperties
import HashTreeCollections
import Vocabulary

/// What a topic's configs mean for its stored records. Both brokers and tools decide by these rules.
package enum TopicPolicy {
    /// Schemas and consumer positions are backed up unless the operator opts out. A restore aborts open transactions,
    /// and needs no transaction state.
    package static func isTiered(_ topic: String, at version: MetadataVersion, config: (String) -> String?)
        -> Bool
    {
        func isOn(_ setting: Setting<Bool>) -> Bool { setting.value(from: config(setting.name)) }
        if topic == TopicName.transactionState { return false }
        return isOn(TopicProperties.remoteStorageEnable)
            || isAlwaysBackedUp(topic, at: version, config: config)
                && !isOn(TopicProperties.remoteLogDeleteOnDisable)
    }

    /// Whether only `remote.log.delete.on.disable` turns the topic's tiering off.
    package static func isAlwaysBackedUp(
        _ topic: String, at version: MetadataVersion, config: (String) -> String?
    ) -> Bool {
        TopicName.isInternal(topic) || config(TopicProperties.schemaRegistryManaged.name) != nil
            // The registry marks its topic only when it first writes to it, which is after a promotion.
            || topic == TopicName.schemas && version >= .mirroredSchemaBackups
                && (config(MirrorConfig.source) != nil || config(MirrorConfig.promoted) != nil)
    }

    /// Nil if a topic with these effective configs deletes nothing by time.
    package static func retentionMs(config: (String) -> String?) -> Int64? {
        guard ConfigDefinition.list(config("cleanup.policy") ?? "").contains("delete") else { return nil }
        return Int64(ConfigDefinition.trimmed(config("retention.ms") ?? "")).flatMap { $0 < 0 ? nil : $0 }
    }
}

extension MetadataVersion {
    /// A mirrored `_schemas` is tiered without a config.
    package static let mirroredSchemaBackups: MetadataVersion = .packedTails
    /// `log.remote.storage.enable` can be set dynamically.
    package static let tieringDefault: MetadataVersion = .packedTails
}

extension ClusterImage {
    package func isTiered(_ topic: String) -> Bool {
        let values = config(.topic(topic))
        return TopicPolicy.isTiered(topic, at: metadataVersion) { values[$0] }
    }

    /// The topics whose new records no restore point will hold, sorted.
    package var topicsWithoutBackup: [String] {
        let paused: Setting<Bool> = TopicProperties.remoteLogCopyDisable
        return topics.values.map(\.name).filter {
            $0 != TopicName.transactionState
                && (!isTiered($0) || paused.value(from: config(.topic($0))[paused.name]))
        }.sorted()
    }

    package func acceptsDeadLetters(topic: String) -> Bool {
        let setting = TopicProperties.acceptsDeadLetters
        return setting.value(from: config(.topic(topic))[setting.name])
    }
}

extension EffectiveConfigs {
    package var isRemoteStorageConfigured: Bool {
        self[NodeProperties.remoteStorageEnable] && self[NodeProperties.remoteStorageURL]?.isEmpty == false
    }

    package var hasRemoteStorage: Bool {
        isRemoteStorageConfigured && image.metadataVersion >= .tieredStorage
    }
}
