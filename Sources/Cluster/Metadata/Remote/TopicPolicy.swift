import Configuration
import CoreProperties
import HashTreeCollections
import Vocabulary

/// What a topic's configs mean for its stored records. Both brokers and tools decide by these rules.
package enum TopicPolicy {
    /// Schemas and consumer positions are backed up unless the operator opts out. A restore aborts open transactions,
    /// and needs no transaction state.
    package static func isTiered(_ topic: String, config: (String) -> String?) -> Bool {
        func isOn(_ setting: Setting<Bool>) -> Bool { setting.value(from: config(setting.name)) }
        if topic == TopicName.transactionState { return false }
        return isOn(TopicProperties.remoteStorageEnable)
            || (TopicName.isInternal(topic) || config(TopicProperties.schemaRegistryManaged.name) != nil)
                && !isOn(TopicProperties.remoteLogDeleteOnDisable)
    }

    /// Nil if a topic with these effective configs deletes nothing by time.
    package static func retentionMs(config: (String) -> String?) -> Int64? {
        guard ConfigDefinition.list(config("cleanup.policy") ?? "").contains("delete") else { return nil }
        return Int64(ConfigDefinition.trimmed(config("retention.ms") ?? "")).flatMap { $0 < 0 ? nil : $0 }
    }
}

extension ClusterImage {
    package func isTiered(_ topic: String) -> Bool {
        let values = config(.topic(topic))
        return TopicPolicy.isTiered(topic) { values[$0] }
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
