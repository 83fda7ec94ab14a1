import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Replicas
import Vocabulary

/// The leader's steps in a `Reupload`, apart from the upload itself.
final class ReuploadDriver {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private var submitting: Set<TopicIDPartition> = []

    init(loop: ControlEnvironment, controller: ControllerClient) {
        (self.loop, self.controller) = (loop, controller)
    }

    /// The records before this offset were in the lost bucket. They are due at once, also on a topic without uploads.
    func dueEnd(of partition: Partition) -> Offset {
        loop.image.remote.reupload(of: partition.key).map { min($0.end, partition.highWatermark) } ?? 0
    }

    /// The other replica that may have records which neither this leader nor the bucket has. An upload would delete them.
    func awaitedHolder(of partition: Partition) -> BrokerID? {
        guard let holder = loop.image.remote.reupload(of: partition.key)?.holder, holder != loop.nodeID,
            loop.image.partitions[partition.key]?.replicas.contains(holder) == true,
            partition.reader?.startOffset ?? 0 > partition.tier.log?.evictableEnd ?? 0
        else { return nil }
        return holder
    }

    /// The next periodic check repeats a command that has failed.
    func advance(_ partition: Partition, in epoch: LeaderEpoch) {
        guard let command = nextCommand(for: partition, epoch), submitting.insert(partition.key).inserted
        else { return }
        controller.submit(.remote(command)) { [unowned self] _ in submitting.remove(partition.key) }
    }

    private func nextCommand(for partition: Partition, _ epoch: LeaderEpoch) -> RemoteCommand? {
        let key = partition.key
        guard let reupload = loop.image.remote.reupload(of: key), let log = loop.image.remote[key],
            let reader = partition.reader
        else { return nil }
        if let holder = awaitedHolder(of: partition) {
            return loop.image.partitions[key]?.isr.contains(holder) == true ? .electHolder(key, epoch) : nil
        }
        if log.manifest == nil, reader.startOffset > log.start {
            return .trim(key, epoch, start: reader.startOffset)
        }
        return log.end >= min(reupload.end, reader.endOffset)
            ? .finishReupload(key, epoch, manifest: log.manifest?.name) : nil
    }
}
