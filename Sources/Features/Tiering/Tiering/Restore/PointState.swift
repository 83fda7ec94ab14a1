import BrokerRuntime
import Coordination
import HashTreeCollections
import Metadata
import Partitions
import RemoteLog
import Replicas
import Vocabulary
import Znodes

/// The metadata and znodes of a restore point. They are taken with its offsets, because the uploads can take minutes,
/// and a point must not contain a mistake that was made after its time.
final class PointState {
    private static let retentionConfigs: [String] = ["cleanup.policy", "retention.bytes", "retention.ms"]

    let nonce: UInt64
    /// From just after the offsets were taken.
    private(set) var configs: EffectiveConfigs?
    /// From after the groups' positions and before the records, since znodes can hold both results and positions.
    private(set) var znodes: (tree: Coordination, zxid: Int64)?
    private let imageBefore: ClusterImage
    private var hasAskedForZnodes: Bool = false
    /// Retention continues during the uploads, and a purge is soon reverted, so every change of it counts.
    private var lastSeen: EffectiveConfigs
    private var topicWithChangedRetention: String?

    init(nonce: UInt64, before: EffectiveConfigs) {
        (self.nonce, imageBefore, lastSeen) = (nonce, before.image, before)
    }

    /// Call while the attempt is in progress.
    func follow(_ phase: RestoreSchedule.Phase, on loop: ControlEnvironment) {
        if phase != .holdingCommits, phase != .groups, !exchange(&hasAskedForZnodes, with: true) {
            let callback = LoopCallback<(Coordination, Int64)>(on: .control) { self.znodes = $0 }
            loop.post(.quorum(ZnodeAccess.copyZnodes(callback)))
        }
        if configs == nil, phase == .uploading || phase == .writing { configs = loop.effectiveConfigs }
        guard topicWithChangedRetention == nil, loop.image.configs != lastSeen.image.configs else { return }
        let old: EffectiveConfigs = exchange(&lastSeen, with: loop.effectiveConfigs)
        topicWithChangedRetention =
            imageBefore.topicsByName.first { hasRetentionChanged(of: $0, since: old) }?.name
    }

    /// Why the point's metadata does not fit its records, if so.
    /// - Parameter failureCount: of the attempts before this one.
    func conflict(in current: ClusterImage, failureCount: Int) -> String? {
        guard let image = configs?.image, image.metadataVersion == current.metadataVersion else {
            return "metadata.version changed during the attempt"
        }
        if let topic = image.topicsByName.first(where: { promisesMissingRecords($0, in: image) }) {
            return "\(topic.name) was tiered, restored or promoted during the attempt"
        }
        // Frequent deletions must not prevent every point.
        if failureCount >= 3, current.remote.schedule.isRetryingAfterPurge { return nil }
        let deleted: TopicState? = imageBefore.topicsByName.first {
            imageBefore.isTiered($0.name) && (image.topic($0.id) == nil || !image.isTiered($0.name))
        }
        return (deleted?.name ?? topicWithChangedRetention).map { $0 + RestoreSchedule.purgeProblem }
    }

    private func promisesMissingRecords(_ topic: TopicState, in image: ClusterImage) -> Bool {
        guard image.isTiered(topic.name) else { return false }
        let promoted: String? = image.config(.topic(topic.name))[MirrorConfig.promoted]
        guard imageBefore.topic(topic.id) != nil else { return promoted != nil }
        return !imageBefore.isTiered(topic.name)
            || promoted != imageBefore.config(.topic(topic.name))[MirrorConfig.promoted]
    }

    private func hasRetentionChanged(of topic: TopicState, since old: EffectiveConfigs) -> Bool {
        let resources: [ConfigResource] = [.topic(topic.name), .brokerDefault]
        return resources.contains { old.image.config($0) != lastSeen.image.config($0) }
            && imageBefore.isTiered(topic.name) && lastSeen.image.topic(topic.id) != nil
            && Self.retentionConfigs.contains {
                old.topic(topic.name, $0).value != lastSeen.topic(topic.name, $0).value
            }
    }
}
