import HashTreeCollections
import Vocabulary

/// The rules for the topic configs of tiered storage (KIP-405, KIP-950).
package enum TieringConfig {
    package static let systemEnable: String = "remote.log.storage.system.enable"
    package static let url: String = "remote.storage.url"
    package static let enable: String = "remote.storage.enable"
    package static let deleteOnDisable: String = "remote.log.delete.on.disable"
    package static let download: String = "remote.storage.download"
    package static let skipsUploaded: String = "follower.fetch.last.tiered.offset.enable"

    package static func isEnabled(for topic: String, in image: ClusterImage) -> Bool {
        isEnabled(for: topic, image.config(.topic(topic)))
    }

    private static func isEnabled(for topic: String, _ values: Controller.Values) -> Bool {
        isEnabled(for: topic) { values[$0] }
    }

    /// Schemas and consumer positions are backed up unless the operator opts out. A restore aborts open transactions,
    /// and needs no transaction state.
    package static func isEnabled(for topic: String, config: (String) -> String?) -> Bool {
        if topic == TopicName.transactionState { return false }
        return isOn(config(enable))
            || (TopicName.isInternal(topic) || config(SchemaConfig.managed) != nil)
                && !isOn(config(deleteOnDisable))
    }

    /// Nil if a topic with these effective configs deletes nothing by time.
    package static func retentionMs(config: (String) -> String?) -> Int64? {
        guard ConfigDefinition.list(config("cleanup.policy") ?? "").contains("delete") else { return nil }
        return Int64(ConfigDefinition.trimmed(config("retention.ms") ?? "")).flatMap { $0 < 0 ? nil : $0 }
    }

    private static func isOn(_ value: String?) -> Bool {
        value.map { ConfigDefinition.trimmed($0).lowercased() } == "true"
    }

    /// - Returns: the records that delete the remote data of a topic whose tiering is turned off.
    @_optimize(none)
    static func checkChange(
        of topic: String, from old: Controller.Values, to new: Controller.Values, _ configs: EffectiveConfigs
    ) throws(MetadataError) -> [MetadataRecord] {
        if isOn(new[enable]), !isOn(old[enable]) {
            try configs.image.require(.tieredStorage)
            guard configs.hasRemoteStorage else {
                throw MetadataError(
                    .invalidConfig,
                    "Tiered storage is disabled. Set \(systemEnable)=true and \(url) on every broker and controller."
                )
            }
        }
        let keys =
            configs.image.topic(named: topic).map { topic in
                (0..<topic.partitionCount).map { TopicIDPartition(topic: topic.id, partition: $0) }
            } ?? []
        let uploaded = keys.filter { configs.image.remote[$0]?.manifest != nil }
        // Earlier releases accepted any combination, without effect.
        guard configs.hasRemoteStorage || !uploaded.isEmpty else { return [] }
        if isEnabled(for: topic, new) {
            let settings = configs.topicDefaults().overridden(by: new)
            if isOn(old[enable]), settings.cleanupCompact != configs.topicSettings(topic).cleanupCompact,
                uploaded.first.flatMap({ configs.image.remote[$0]?.manifest?.isBackup })
                    != settings.cleanupCompact
            {
                throw MetadataError(
                    .invalidConfig, "Compaction cannot be turned on or off while \(enable) is true.")
            }
            if settings.cleanupCompact, settings.isRemoteCopyDisabled {
                throw MetadataError(
                    .invalidConfig,
                    "A compacted topic cannot have remote.log.copy.disable=true: deleted keys would stay in its backup."
                )
            }
            // A default may have changed under the topic, which must not keep it from leaving tiering.
            if !settings.cleanupCompact, !isOn(new[download]) || isOn(old[download]) && new != old {
                try checkRetention(settings)
            }
            return []
        }
        guard isEnabled(for: topic, old) else { return [] }
        guard isOn(new[deleteOnDisable]) else {
            throw MetadataError(
                .invalidConfig,
                "Turning \(enable) off deletes the remote data, and needs \(deleteOnDisable)=true. To download it first, run 'needletail topic disable-tiering'. To keep it and stop uploading, set remote.log.copy.disable=true."
            )
        }
        return uploaded.map { .remote(.log($0, configs.image.remote[$0]?.withoutManifest)) }
    }

    @_optimize(none)
    private static func checkRetention(_ settings: TopicSettings) throws(MetadataError) {
        for (name, local, total) in [
            ("retention.ms", settings.localRetentionMs, settings.retentionMs),
            ("retention.bytes", settings.localRetentionBytes, settings.retentionBytes),
        ] where local != -2 && local != total {
            if total >= 0, local == -1 || local > total {
                throw MetadataError(
                    .invalidConfig,
                    "Invalid value \(local) for configuration local.\(name): it must not exceed \(name), which is \(total)."
                )
            }
            if settings.isRemoteCopyDisabled {
                throw MetadataError(
                    .invalidConfig,
                    "With remote.log.copy.disable=true, local.\(name) must be -2 or equal to \(name).")
            }
        }
    }

    /// A tiered topic that inherited compaction would neither be compacted nor evicted.
    static func checkDefaultPolicy(from old: EffectiveConfigs, to new: EffectiveConfigs) throws(MetadataError)
    {
        for key in new.image.remote.uploadedPartitions.sorted() {
            guard let name = new.image.topic(key.topic)?.name,
                case let compacts = new.topicSettings(name).cleanupCompact,
                compacts != old.topicSettings(name).cleanupCompact,
                compacts != new.image.remote[key]?.manifest?.isBackup
            else { continue }
            throw MetadataError(
                .invalidConfig,
                "This would turn compaction on or off for the tiered topic \(name). Set cleanup.policy on that topic first."
            )
        }
    }
}

extension EffectiveConfigs {
    package var isRemoteStorageConfigured: Bool {
        isOn(TieringConfig.systemEnable) && text(TieringConfig.url)?.isEmpty == false
    }

    package var hasRemoteStorage: Bool {
        isRemoteStorageConfigured && image.metadataVersion >= .tieredStorage
    }
}
