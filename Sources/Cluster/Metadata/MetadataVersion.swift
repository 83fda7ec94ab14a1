import HashTreeCollections
import Vocabulary

/// The levels of `metadata.version`. A broker writes only the records, files and peer messages that the finalized
/// level allows, so it runs next to the previous release and can be rolled back until the operator finalizes.
package enum MetadataVersion: Int16, Comparable, Sendable {
    /// Releases that did not know the feature. Never recorded, because they refuse to register with it.
    case initial = 1
    /// Storage epochs, elections on evidence, provisional votes and the cluster history.
    case verifiedStorage = 2
    /// Replicas agree on which tombstones and transaction markers compaction may remove.
    case coordinatedCompaction = 3
    /// ACLs, client quotas, SCRAM credentials and delegation tokens.
    case security = 4
    /// Controller-only nodes, and read-only mirror topics.
    case rolesAndMirrors = 5
    /// Share groups and their configs.
    case shareGroups = 6
    /// Health reports, clock comparison and the demotion of sick nodes.
    case healthReports = 7
    /// Znode imports, and zxids that are ahead of the log's offsets.
    case znodeImport = 8
    /// Tiered storage and restore points.
    case tieredStorage = 9
    /// The schema registry, and the topic configs for validation.
    case schemaRegistry = 10
    /// Streams groups, and the forwarding of ListClients.
    case streamsGroups = 11
    /// Retained and partial restore points, chunk tables in remote segments, and `remote.storage.download`.
    case retainedPoints = 12
    /// An existing topic can become a mirror, and be truncated for that.
    case demotedTopics = 13
    /// Leaders stream new records to their in-sync followers.
    case replicationStreams = 14
    /// The balancer's intents, moves and load reports. A running broker can advance its storage epoch.
    case balancing = 15
    /// Replicas tell their leader and the controller whether they cache writes.
    case cachingReports = 16
    /// A log directory can be clean although its caching markers list partitions.
    case lostCacheLists = 17
    /// The nodes' life cycle, the automatic replacement of voters, and the list of automatic actions.
    case nodeStates = 18
    /// Append times are stored and replicated. Compaction, scans and load measurements store their progress.
    case storedProgress = 19
    /// Partitions record why their leader was elected, or what their election waits for.
    case electionReasons = 20
    /// Restore points keep the tails of quiet partitions in shared objects. Mirrors store their faults.
    case packedTails = 21
    /// The enrolled nodes and join tokens of a cluster that `cluster init` has created.
    case enrolledNodes = 22
    /// Topics grow with the cluster, and an unset `min.insync.replicas` follows their replicas.
    case safeDefaults = 23

    package static let latest: MetadataVersion = .safeDefaults
    package static let feature: String = "metadata.version"

    /// A reset of the bucket records a `Reupload` for each replicated partition.
    package static let reuploads: MetadataVersion = .balancing

    /// A log directory records which page cache holds its unsynced writes.
    package static let pageCacheMarkers: MetadataVersion = .electionReasons

    /// Brokers forward ListClients.
    package static let clientTelemetry: MetadataVersion = .streamsGroups

    /// The feature's name for clients that are shown `kafkaLevel` as `metadata.version`.
    package static let qualifiedFeature: String = "needletail.metadata.version"
    /// Kafka's level for the release whose protocol is served, 4.3-IV0.
    package static let kafkaLevel: Int16 = 30

    /// A follower's Fetch may continue where the previous response ended.
    package static let pipelinedFetches: MetadataVersion = .znodeImport

    /// Idle logs may be closed, and recorded in `closed-logs`.
    package static let closedLogs: MetadataVersion = .znodeImport

    /// `eligible.leader.replicas.version` is stored, and may be lowered.
    package static let optionalEligibleLeaders: MetadataVersion = .streamsGroups

    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

extension ClusterImage {
    /// The finalized level. A broker stops before it applies a level that it does not know.
    package var metadataVersion: MetadataVersion {
        features[MetadataVersion.feature].map { MetadataVersion(rawValue: $0) ?? .latest } ?? .initial
    }

    package func require(_ version: MetadataVersion) throws(MetadataError) {
        guard metadataVersion < version else { return }
        throw MetadataError(
            .unsupportedVersion,
            "This request needs metadata.version \(version.rawValue). Run: needletail cluster upgrade --finalize"
        )
    }

    package var supportsShareGroups: Bool { features[FeatureRange.shareVersion] ?? 0 >= 1 }
    package var supportsStreamsGroups: Bool { features[FeatureRange.streamsVersion] ?? 0 >= 1 }

    /// If not, clients see partitions as before KIP-966. Elections are the same, since their safety needs the ELR.
    package var reportsEligibleLeaders: Bool {
        metadataVersion < .optionalEligibleLeaders || features[FeatureRange.eligibleLeadersVersion] != nil
    }

    /// The finalized features as clients see them, sorted by name.
    package var finalizedFeatures: [(name: String, level: Int16)] {
        var levels = features
        levels[MetadataVersion.feature] = metadataVersion.rawValue
        return levels.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
