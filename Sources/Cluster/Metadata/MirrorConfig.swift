import Configuration
import CoreProperties
import HashTreeCollections
import Vocabulary

/// The topic configs that `needletail mirror` sets. DescribeConfigs lists them only for topics that have them.
package enum MirrorConfig {
    /// Identifies the source topic. While it is set, only the mirror writes to the topic, and retention is off.
    package static let source: String = TopicProperties.mirrorSource.name
    /// The former `source`, so that a restarted mirror can tell a promoted topic from an unrelated one.
    package static let promoted: String = TopicProperties.mirrorPromoted.name
    /// The end offsets at the promotion, by partition. Before them, both clusters have the same records.
    package static let endOffsets: String = TopicProperties.mirrorEndOffsets.name
    /// Set while `mirror demote` runs. See `MirrorDemotion`.
    package static let demotion: String = TopicProperties.mirrorDemotion.name
    /// A list of what is wrong with the copy.
    package static let faults: String = TopicProperties.mirrorFaults.name
    /// Unused. Copies from before level 23 have it.
    package static let sourceGeneration: String = TopicProperties.mirrorSourceGeneration.name
    package static let names: [String] = [demotion, endOffsets, faults, promoted, source, sourceGeneration]
    /// What `source` begins with while `topic restore` fills the topic.
    package static let restorePrefix: String = "restore"

    /// DescribeConfigs returns these on request. The first changes with a restore or a recovery of the cluster.
    package static let history: String = "mirror.generation"
    /// One of each for a partition, whose number is appended. See `LogRemovals`.
    package static let confirmedStart: String = "mirror.confirmed.start"
    package static let lostEnd: String = "mirror.lost.end"

    package static func isBeingRestored(_ topic: String, in image: ClusterImage) -> Bool {
        image.config(.topic(topic))[source]?.hasPrefix(restorePrefix + "/") == true
    }

    package static func checkCreation(of topic: String, with values: [(name: String, value: String)])
        throws(MetadataError)
    {
        guard values.contains(where: { names.contains($0.name) }) else { return }
        if values.contains(where: { $0.name == demotion }) {
            throw MetadataError(.invalidConfig, "\(demotion) cannot be set on a new topic.")
        }
        if InternalTopic(named: topic) != nil {
            throw MetadataError(.invalidConfig, "An internal topic cannot be a mirror.")
        }
    }

    /// Kafka and Needletail both count producer ids from 0. A source's producer that reconnects to this cluster would
    /// share its id with a local one, and its batches would be acknowledged as duplicates. So a mirror's target
    /// continues in a range that depends on its cluster id, and that JSON numbers still hold exactly.
    package static func producerIDJump(in image: ClusterImage) -> MetadataRecord? {
        let hash = (image.clusterID ?? "").utf8.reduce(UInt64(0)) { $0 &* 1_099_511_628_211 &+ UInt64($1) }
        let first = Int64(256 + hash % 1_000_003) << 32
        return image.nextProducerID < first ? .producerIDsAllocated(to: .none, epoch: -1, next: first) : nil
    }

    /// The only changes are a promotion and a demotion. AlterConfigs, which drops the configs that it does not name, must
    /// not end a mirror by accident, and a topic must not become one before it has been compared with the source.
    package static func checkChange(from old: ConfigValues, to new: ConfigValues) throws(MetadataError) {
        if new[demotion] != nil {
            guard new[source] != nil else {
                throw MetadataError(
                    .invalidConfig,
                    "A demotion is unfinished, or has no source. Run: needletail mirror demote")
            }
            if old[source] == nil, new[promoted] == nil { return }
        }
        if new[source] == old[source], new[promoted] == nil || new[promoted] == old[promoted] { return }
        // A source that was restored under another cluster id keeps its topic ids.
        let ids = [old, new].map {
            $0[source]?.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        }
        if ids[0] == ids[1], ids[0]?.count == 1, ids[0]?.first?.isEmpty == false,
            new[promoted] == old[promoted]
        {
            return
        }
        if let current = old[source], new[source] == nil, new[promoted] == current { return }
        throw MetadataError(
            .invalidConfig,
            old[source] == nil
                ? "An existing topic cannot become a mirror. Let 'needletail mirror' create the topic, or run 'needletail mirror demote'."
                : "The topic is a mirror, so \(source) must keep its value. To end that, run: needletail mirror promote"
        )
    }
}

extension ClusterImage {
    /// Whether a broker's unused producer ids date from before `MirrorConfig.producerIDJump`.
    package func hasLeftBehind(producerIDs ids: Range<Int64>) -> Bool {
        !ids.isEmpty && nextProducerID - ids.upperBound > 1 << 32
    }
}
