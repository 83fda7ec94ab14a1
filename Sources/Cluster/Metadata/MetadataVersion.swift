import HashTreeCollections
import Vocabulary

/// A level of `metadata.version`. A broker writes only the records, files and peer messages that the finalized
/// level allows, so it runs next to the previous release and can be rolled back until the operator finalizes.
package struct MetadataVersion: Comparable, Hashable, Sendable {
    package let rawValue: Int16

    package init(_ rawValue: Int16) { self.rawValue = rawValue }

    /// The lowest level at which a node serves. Data of a lower one goes through a `DataMigration`.
    package static let oldest: MetadataVersion = MetadataVersion(22)
    /// Topics grow with the cluster, and an unset `min.insync.replicas` follows their replicas. Handovers are recorded.
    package static let safeDefaults: MetadataVersion = MetadataVersion(23)
    package static let latest: MetadataVersion = .safeDefaults

    // Stored data can have these levels, and its readers must tell them apart.

    /// Never recorded, because its releases did not know the feature.
    package static let initial: MetadataVersion = MetadataVersion(1)
    /// Logs store which tombstones compaction has removed, and equivalent Unicode names are distinct.
    package static let coordinatedCompaction: MetadataVersion = MetadataVersion(3)
    /// A bucket keeps several restore points, and marks one before it deletes it.
    package static let retainedPoints: MetadataVersion = MetadataVersion(12)
    /// A replica that has crashed with cached writes stays in the ELR, and reports the crash.
    package static let cachingReports: MetadataVersion = MetadataVersion(16)

    package static let feature: String = "metadata.version"
    /// The feature's name for clients that are shown `kafkaLevel` as `metadata.version`.
    package static let qualifiedFeature: String = "needletail.metadata.version"
    /// Kafka's level for the release whose protocol is served, 4.3-IV0.
    package static let kafkaLevel: Int16 = 30

    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

extension ClusterImage {
    /// The finalized level. A broker stops before it applies a level that it does not know.
    package var metadataVersion: MetadataVersion {
        features[MetadataVersion.feature].map { MetadataVersion($0) } ?? .initial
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
    package var reportsEligibleLeaders: Bool { features[FeatureRange.eligibleLeadersVersion] != nil }

    /// The finalized features as clients see them, sorted by name.
    package var finalizedFeatures: [(name: String, level: Int16)] {
        features.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
