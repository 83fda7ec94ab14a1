import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Replicas
import Vocabulary

/// A replica's steps in a `Reupload`, apart from the upload itself.
final class ReuploadDriver {
    private static let reportWaitMs: Int64 = 3000

    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private var submitting: Set<TopicIDPartition> = []
    private var waitingSince: [TopicIDPartition: Instant] = [:]

    init(loop: ControlEnvironment, controller: ControllerClient) {
        (self.loop, self.controller) = (loop, controller)
    }

    /// All records are then due at once, also on a topic without uploads.
    func isPending(for partition: Partition) -> Bool { loop.image.remote.reupload(of: partition.key) != nil }

    /// Why the leader must not upload, if it must not.
    func obstacle(for partition: Partition) -> String? {
        awaitedHolders(of: partition).first.map { "broker \($0) has older records" }
            ?? loop.image.reuploadGap(of: partition.key).map { "no replica has offset \($0.lowerBound)" }
    }

    /// The replicas that may have records which neither this leader nor the bucket has. An upload would delete them.
    private func awaitedHolders(of partition: Partition) -> [BrokerID] {
        guard let holders = loop.image.reuploadHolders(of: partition.key),
            holders.start < partition.reader?.startOffset ?? 0
        else { return [] }
        return holders.brokers
    }

    /// The next periodic check repeats a command that has failed.
    func advance(_ partition: Partition) {
        guard let command = nextCommand(for: partition), submitting.insert(partition.key).inserted else {
            return
        }
        let offset = loop.image.lastOffset
        controller.submit(.remote(command)) { [unowned self] outcome in
            submitting.remove(partition.key)
            // Reads of the lost records fail until the leader has moved the log start.
            if case .reportStart = command, outcome.error == nil, partition.isLed,
                loop.image.lastOffset > offset
            {
                advance(partition)
            }
        }
    }

    private func nextCommand(for partition: Partition) -> RemoteCommand? {
        let key = partition.key
        let since = waitingSince.removeValue(forKey: key) ?? loop.now
        guard let reupload = loop.image.remote.reupload(of: key), let log = loop.image.remote[key],
            let reader = partition.reader, let isr = loop.image.partitions[key]?.isr
        else { return nil }
        let start = max(reader.startOffset, log.evictableEnd)
        let known = reupload.starts[loop.nodeID].map { max($0, log.evictableEnd) }
        // A replica that is out of sync may lack the records after its start.
        if isr.contains(loop.nodeID) ? known != start : known ?? start < start {
            return .reportStart(key, loop.nodeID, reader.startOffset)
        }
        guard let epoch = partition.epochLed else { return nil }
        if case let holders = awaitedHolders(of: partition), !holders.isEmpty {
            // A follower may be about to report that it has no more than the leader.
            waitingSince[key] = since
            return holders.contains(where: isr.contains)
                && loop.now.milliseconds(since: since) >= Self.reportWaitMs
                ? .electHolder(key, epoch) : nil
        }
        if log.manifest == nil, reader.startOffset > log.start {
            return .trim(key, epoch, start: reader.startOffset)
        }
        return log.evictableEnd >= min(reupload.end, reader.endOffset)
            ? .finishReupload(key, epoch, manifest: log.manifest?.name) : nil
    }
}
