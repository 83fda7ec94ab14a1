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
    private let before: EffectiveConfigs
    private var hasAskedForZnodes: Bool = false

    private var imageBefore: ClusterImage { before.image }

    init(nonce: UInt64, before: EffectiveConfigs) { (self.nonce, self.before) = (nonce, before) }

    /// Call while the attempt is in progress.
    func follow(_ phase: RestoreSchedule.Phase, on loop: ControlEnvironment) {
        if phase != .holdingCommits, phase != .groups, !exchange(&hasAskedForZnodes, with: true) {
            let callback = LoopCallback<(Coordination, Int64)>(on: .control) { self.znodes = $0 }
            loop.post(.quorum(ZnodeAccess.copyZnodes(callback)))
        }
        if configs == nil, phase == .uploading || phase == .writing { configs = loop.effectiveConfigs }
    }

    /// Why the point's metadata does not fit its records, if so.
    /// - Parameter failureCount: of the attempts before this one.
    func conflict(in current: ClusterImage, failureCount: Int) -> String? {
        guard let configs, case let image = configs.image, image.metadataVersion == current.metadataVersion
        else {
            return "metadata.version changed during the attempt"
        }
        if let topic = image.topicsByName.first(where: { promisesMissingRecords($0, in: image) }) {
            return "\(topic.name) was tiered, restored or promoted during the attempt"
        }
        // Frequent deletions must not prevent every point.
        if failureCount >= 3, current.remote.schedule.isRetryingAfterPurge { return nil }
        return imageBefore.topicsByName.first { mayBePurged($0, in: configs) }.map {
            $0.name + RestoreSchedule.purgeProblem
        }
    }

    private func promisesMissingRecords(_ topic: TopicState, in image: ClusterImage) -> Bool {
        guard image.isTiered(topic.name) else { return false }
        let promoted: String? = image.config(.topic(topic.name))[MirrorConfig.promoted]
        guard imageBefore.topic(topic.id) != nil else { return promoted != nil }
        return !imageBefore.isTiered(topic.name)
            || promoted != imageBefore.config(.topic(topic.name))[MirrorConfig.promoted]
    }

    /// Between the point's time and its offsets. Afterwards, retention waits for the uploads.
    private func mayBePurged(_ topic: TopicState, in new: EffectiveConfigs) -> Bool {
        guard imageBefore.isTiered(topic.name) else { return false }
        guard new.image.topic(topic.id) != nil, new.image.isTiered(topic.name) else { return true }
        let resources: [ConfigResource] = [.topic(topic.name), .brokerDefault]
        return resources.contains { imageBefore.config($0) != new.image.config($0) }
            && Self.retentionConfigs.contains {
                before.topic(topic.name, $0).value != new.topic(topic.name, $0).value
            }
    }
}
