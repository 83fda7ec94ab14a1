import BrokerRuntime
import CommitLog
import Configuration
import Metadata
import Partitions
import RemoteLog
import RemoteReads
import Replication
package import Requests
import Vocabulary

/// Gives a new or repaired follower the producer state of the records that its leader has only in the bucket. With
/// `follower.fetch.last.tiered.offset.enable`, it begins after all uploaded records (KIP-1023).
package final class UploadSkipper: RecordSkipper {
    /// After that, the follower copies the leader's local log instead.
    private static let waitMaxMs: Int64 = 3000
    private static let pollMs: Int64 = 50

    private let loop: LoopEnvironment
    /// The log end offset of each partition at its last attempt, if that has failed.
    private var attempts: [TopicIDPartition: Offset?] = [:]
    private var failureLine: RepeatedLine = RepeatedLine()

    package init(loop: LoopEnvironment) { self.loop = loop }

    func forget(_ key: TopicIDPartition) { if !attempts.isEmpty { attempts[key] = nil } }

    /// An in-sync replica keeps its log unless the leader has none of it.
    func shouldSkip(_ partition: Partition, leaderStart: Offset, isInSync: @autoclosure () -> Bool) -> Bool {
        guard let reader = partition.reader, case let end = reader.endOffset,
            end <= max(leaderStart, reader.startOffset), partition.tier.isTiered
        else { return false }
        let log = partition.tier.log ?? RemoteLogState()
        let skipsAll = skipsAllUploaded(partition)
        if end < leaderStart {
            return max(leaderStart, skipsAll ? log.evictableEnd : 0) > log.start
                && attempts[partition.key] != .some(end)
        }
        return skipsAll && log.evictableEnd > log.start && log.evictableEnd >= end
            && attempts[partition.key] == nil
            && !isInSync() && !partition.tier.matchesUploads
    }

    /// If the bucket is then lost or given up, and this replica leads, the others lose the records that it has skipped.
    private func skipsAllUploaded(_ partition: Partition) -> Bool {
        Canary.skipsRetainedRecords.isChosen
            || loop.topology.topic(id: partition.topicID)?.config.log.evictsUploadedRecords == true
                && loop.configs[TieringProperties.skipsUploaded]
    }

    /// - Parameter completion: receives nil if the bucket does not help.
    func load(for partition: Partition, leaderStart: Offset, completion: @escaping (ProducerTracker?) -> Void)
    {
        var completion = Optional(completion)
        let finish = { [unowned self] (result: Result<ProducerTracker, RemoteError>) in
            guard let completion = completion.take() else { return }
            let producers = try? result.get()
            attempts[partition.key] = .some(producers == nil ? partition.logEnd : nil)
            if case .failure(let error) = result, let count = failureLine.occurred(at: loop.now) {
                loop.turn.log(
                    .warning,
                    "Cannot load producer state from the object store; the follower copies its leader's local log, and cannot detect retries of earlier batches.",
                    partition.id.logFields + [("reason", "\(error)"), ("partitions", "\(count)")])
            }
            completion(producers)
        }
        let deadline = loop.now.adding(milliseconds: Self.waitMaxMs)
        loop.timers.schedule(at: deadline) { finish(.failure(.pending)) }
        read(partition, from: leaderStart, until: deadline, finish)
    }

    private func read(
        _ partition: Partition, from leaderStart: Offset, until deadline: Instant,
        _ finish: @escaping (Result<ProducerTracker, RemoteError>) -> Void
    ) {
        if let manifest = partition.tier.log?.manifest, manifest.stableEnd >= leaderStart {
            let start = skipsAllUploaded(partition) ? manifest.stableEnd : leaderStart
            return loop.remote.run(
                { objects throws(RemoteError) in
                    try RemoteIndex(partition.key, manifest, objects).producers()[0].rewound(to: start)
                }, completion: finish)
        }
        // This broker's metadata lags behind the leader's.
        guard loop.now < deadline else { return }
        loop.timers.schedule(at: loop.now.adding(milliseconds: Self.pollMs)) { [unowned self] in
            read(partition, from: leaderStart, until: deadline, finish)
        }
    }
}
