import Configuration
import CoreProperties
import HashTreeCollections
package import Metadata
import Vocabulary

/// The rules for the topic configs of tiered storage (KIP-405, KIP-950).
package enum TieringConfig: ConfigRules {
    private static let systemEnable: String = NodeProperties.remoteStorageEnable.name
    private static let url: String = NodeProperties.remoteStorageURL.name
    private static let enable: String = TopicProperties.remoteStorageEnable.name
    private static let deleteOnDisable: String = TopicProperties.remoteLogDeleteOnDisable.name
    private static let tiersByDefault: String = NodeProperties.tiersByDefault.name
    private static let download: String = TopicProperties.remoteStorageDownload.name

    package static func check(_ proposal: ProposedConfigs) throws(MetadataError) -> [MetadataRecord] {
        let (name, configs) = (proposal.resource.name, proposal.configs)
        if proposal.changed.contains("log.cleanup.policy") {
            try checkDefaultPolicy(from: configs, to: proposal.configsAfterChange)
        }
        if proposal.assignments.contains(where: { $0.name == tiersByDefault }) { try checkDefault(proposal) }
        guard proposal.resource.kind == .topic,
            configs.image.topicIDs[name] != nil || proposal.new[enable] != nil
        else { return [] }
        return try checkChange(of: name, from: proposal.old, to: proposal.new, configs)
    }

    private static func isOn(_ value: String?) -> Bool {
        value.map { ConfigDefinition.trimmed($0).lowercased() } == "true"
    }

    private static func requireRemoteStorage(_ configs: EffectiveConfigs) throws(MetadataError) {
        if configs.isRemoteStorageConfigured, !configs.hasRemoteStorage {
            try configs.image.require(.defaultBackups)
        }
        guard configs.hasRemoteStorage else {
            throw MetadataError(
                .invalidConfig,
                "Tiered storage is disabled. Set \(url) on every broker and controller, without \(systemEnable)=false."
            )
        }
    }

    private static func checkDefault(_ proposal: ProposedConfigs) throws(MetadataError) {
        guard proposal.resource == .brokerDefault else {
            throw MetadataError(
                .invalidConfig, "\(tiersByDefault) cannot differ between brokers. Set it for the cluster.")
        }
        if isOn(proposal.new[tiersByDefault]) { try requireRemoteStorage(proposal.configs) }
    }

    /// - Returns: the records that delete the remote data of a topic whose tiering is turned off.
    private static func checkChange(
        of topic: String, from old: ConfigValues, to new: ConfigValues, _ configs: EffectiveConfigs
    ) throws(MetadataError) -> [MetadataRecord] {
        let isDefault: Bool = configs.image.isBackedUpByDefault(topic)
        // Its local retention has no effect, and its leaders follow a change of its policy.
        if isDefault, TopicPolicy.allowsDefaultBackup(config: { new[$0] }) {
            if let state = configs.image.topic(named: topic), !configs.topicSettings(topic).cleanupCompact,
                configs.topicDefaults().overridden(by: new).cleanupCompact
            {
                for index in 0..<state.partitionCount {
                    let key: TopicIDPartition = TopicIDPartition(topic: state.id, partition: index)
                    try requireCompleteReplicas(of: key, named: topic, in: configs.image)
                }
            }
            return []
        }
        if isOn(new[enable]), !isOn(old[enable]) { try requireRemoteStorage(configs) }
        let keys =
            configs.image.topic(named: topic).map { topic in
                (0..<topic.partitionCount).map { TopicIDPartition(topic: topic.id, partition: $0) }
            } ?? []
        let uploaded = keys.filter { configs.image.remote[$0]?.manifest != nil }
        let reuploading = keys.filter { configs.image.remote.reupload(of: $0) != nil }
        // Earlier releases accepted any combination, without effect.
        guard configs.hasRemoteStorage || !uploaded.isEmpty || !reuploading.isEmpty else { return [] }
        if TopicPolicy.isTiered(topic, config: { new[$0] }) {
            let settings = configs.topicDefaults().overridden(by: new)
            if isOn(old[enable]), settings.cleanupCompact != configs.topicSettings(topic).cleanupCompact,
                uploaded.first.flatMap({ configs.image.remote[$0]?.manifest?.isBackup })
                    != settings.cleanupCompact
            {
                throw MetadataError(
                    .invalidConfig, "Compaction cannot be turned on or off while \(enable) is true.")
            }
            if isDefault,
                uploaded.contains(where: {
                    configs.image.remote[$0]?.manifest?.isBackup != settings.cleanupCompact
                })
            {
                throw MetadataError(
                    .invalidConfig,
                    "The topic's backup is for another cleanup.policy. Change the policy first, and set \(enable) a minute later."
                )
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
        guard isDefault || TopicPolicy.isTiered(topic, config: { old[$0] }) else { return [] }
        // A demotion is an unclean election itself, after which the mirror copies what is missing.
        let isDemoted: Bool = isDefault && new[enable] == nil
        let isLossless: Bool =
            isDefault
            && !uploaded.contains {
                isRestored($0, in: configs.image) || !isDemoted && hadUncleanElection($0, in: configs.image)
            }
        if isDemoted, !isLossless {
            throw MetadataError(
                .invalidConfig,
                "The topic was restored, and some records may be only in the bucket. Run 'needletail topic disable-tiering' first."
            )
        }
        guard isLossless || isOn(new[deleteOnDisable]) else {
            throw MetadataError(
                .invalidConfig,
                "Turning \(enable) off deletes the remote data, and needs \(deleteOnDisable)=true. To download it first, run 'needletail topic disable-tiering'. To keep it and stop uploading, set remote.log.copy.disable=true."
            )
        }
        for key in reuploading {
            guard let leader = configs.image.partitions[key]?.leader,
                let holder = configs.image.reuploadHolder(of: key, missingFrom: [leader])
            else { continue }
            throw MetadataError(
                .invalidConfig,
                "The bucket was reset, and broker \(holder) may have the only copy of the oldest records of partition \(key.partition). Wait until it leads, or trim them."
            )
        }
        return uploaded.map { .remote(.log($0, configs.image.remote[$0]?.withoutManifest)) }
            + reuploading.map { .remote(.reupload($0, nil)) }
    }

    /// Compaction makes a default backup begin again, which drops the records that a follower has yet to download.
    private static func requireCompleteReplicas(
        of key: TopicIDPartition, named topic: String, in image: ClusterImage
    ) throws(MetadataError) {
        guard image.remote[key]?.manifest?.isBackup == false,
            isRestored(key, in: image) || hadUncleanElection(key, in: image)
        else { return }
        throw MetadataError(
            .invalidConfig,
            "Compaction cannot be turned on for \(topic): after a restore or an unclean election, some records may be only in the bucket. Run 'needletail topic disable-tiering \(topic)', change the policy, and then delete the topic's config \(enable)."
        )
    }

    /// The replicas of a topic that evicts nothing lack uploaded records only after a restore or an unclean election.
    private static func isRestored(_ key: TopicIDPartition, in image: ClusterImage) -> Bool {
        image.remote[key].map { $0.restoredEnd > $0.start } ?? false
    }

    /// A sole replica has no `uncleanEpoch`.
    private static func hadUncleanElection(_ key: TopicIDPartition, in image: ClusterImage) -> Bool {
        guard let state = image.partitions[key] else { return false }
        return state.uncleanEpoch != nil || [.forced, .uncleanEnabled].contains(state.election.reason)
    }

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
    private static func checkDefaultPolicy(from old: EffectiveConfigs, to new: EffectiveConfigs)
        throws(MetadataError)
    {
        for key in new.image.remote.uploadedPartitions + new.image.remote.reuploadingPartitions {
            guard let name = new.image.topic(key.topic)?.name,
                case let compacts = new.topicSettings(name).cleanupCompact,
                compacts != old.topicSettings(name).cleanupCompact,
                compacts != new.image.remote[key]?.manifest?.isBackup
            else { continue }
            if new.image.remote.isBackedUpByDefault(key.topic) {
                if compacts { try requireCompleteReplicas(of: key, named: name, in: new.image) }
                continue
            }
            throw MetadataError(
                .invalidConfig,
                "This would turn compaction on or off for the tiered topic \(name). Set cleanup.policy on that topic first."
            )
        }
    }
}
