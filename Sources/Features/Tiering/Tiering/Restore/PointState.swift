import BrokerRuntime
import Coordination
import HashTreeCollections
import Metadata
import Partitions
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
    /// From the beginning, like the other places in which applications keep their positions.
    private(set) var znodes: (tree: Coordination, zxid: Int64)?
    private let imageBefore: ClusterImage
    private var hasBegun: Bool = false

    init(nonce: UInt64, imageBefore: ClusterImage) { (self.nonce, self.imageBefore) = (nonce, imageBefore) }

    /// Call while the attempt is in progress.
    func follow(_ phase: RestoreSchedule.Phase, on loop: ControlEnvironment) {
        if !exchange(&hasBegun, with: true) {
            let callback = LoopCallback<(Coordination, Int64)>(on: .control) { self.znodes = $0 }
            loop.post(.quorum(ZnodeAccess.copyZnodes(callback)))
        }
        if configs == nil, phase == .uploading || phase == .writing { configs = loop.effectiveConfigs }
    }

    /// Why the point's metadata does not fit its records, if so.
    func conflict(in current: ClusterImage) -> String? {
        guard let image = configs?.image, image.metadataVersion == current.metadataVersion else {
            return "metadata.version changed during the attempt"
        }
        if let topic = image.topicsByName.first(where: { promisesMissingRecords($0, in: image) }) {
            return "\(topic.name) was tiered, restored or promoted during the attempt"
        }
        // Frequent deletions must not prevent every point.
        let reason: String = " was deleted, or its retention changed, during the attempt"
        if current.remote.schedule.problem?.hasSuffix(reason) == true { return nil }
        return imageBefore.topicsByName.first { mayHaveLostRecords($0, in: image, current) }.map {
            $0.name + reason
        }
    }

    private func promisesMissingRecords(_ topic: TopicState, in image: ClusterImage) -> Bool {
        guard image.isTiered(topic.name) else { return false }
        let promoted: String? = image.config(.topic(topic.name))[MirrorConfig.promoted]
        guard imageBefore.topic(topic.id) != nil else { return promoted != nil }
        return !imageBefore.isTiered(topic.name)
            || promoted != imageBefore.config(.topic(topic.name))[MirrorConfig.promoted]
    }

    /// Retention continues during the uploads, so it is compared at their end.
    private func mayHaveLostRecords(_ topic: TopicState, in image: ClusterImage, _ current: ClusterImage)
        -> Bool
    {
        guard imageBefore.isTiered(topic.name) else { return false }
        guard image.topic(topic.id) != nil, image.isTiered(topic.name) else { return true }
        let (old, new) = (imageBefore.config(.topic(topic.name)), current.config(.topic(topic.name)))
        return current.topic(topic.id) != nil && Self.retentionConfigs.contains { old[$0] != new[$0] }
    }
}
