import CommitLog
import HashTreeCollections
import Messages
import Metadata
import Partitions
import RemoteLog
import Vocabulary

/// Views of the newest metadata of any running broker.
extension Cluster {
    typealias Leader = (node: SimulatedNode, epoch: LeaderEpoch)

    func leader(of id: TopicPartition) -> Leader? {
        guard let state = state(of: id.topic, partition: id.partition), state.leader != .none else {
            return nil
        }
        return (node(Int(state.leader.value)), state.leaderEpoch)
    }

    func remoteLog(of id: TopicPartition) -> RemoteLogState? {
        guard let image = newestImage, let topic = image.topic(named: id.topic) else { return nil }
        return image.remote[TopicIDPartition(topic: topic.id, partition: id.partition)]
    }

    var restoreSchedule: RestoreSchedule { newestImage?.remote.schedule ?? RestoreSchedule() }

    /// Runs until a restore point that began after this call is complete.
    func awaitRestorePoint() {
        for _ in 0..<(restoreSchedule.phase == nil ? 1 : 2) {
            let previous = restoreSchedule.completeTime
            require("restore points complete") {
                restoreSchedule.completeTime != previous ? nil : "\(restoreSchedule); \(standing)"
            }
        }
    }

    /// Runs `cluster restore --original-is-gone --force`.
    func takeOverSources() {
        let request = RestoreClusterRequest(
            history: newestImage?.remote.sources.first?.history ?? .zero, originalIsGone: true, force: true)
        let client = BlockingClient(cluster: self)
        require("a restored cluster takes over the original's objects") {
            let response = client.call(request, version: 0)
            return response?.errorCode == 0 ? nil : response?.errorMessage ?? standing
        }
    }

    /// A restore point of the history, with the partitions that it leaves behind.
    func storedPoint(_ name: String, of history: UUID128, at url: String) -> (
        timeMs: Int64, behind: [TopicPartition: RestorePoint.Delay]
    )? {
        guard let bytes = store?.bucket["\(url)/\(BucketLayout(history).points)\(name)"],
            let point = try? RestorePoint.decode(bytes, key: name).get()
        else { return nil }
        let image = point.image
        let behind = point.behind.map {
            (TopicPartition(topic: image.topic($0.topic)?.name ?? "", partition: $0.partition), $1)
        }
        return (point.time.milliseconds, Dictionary(uniqueKeysWithValues: behind))
    }

    /// Replicas keep the records that are within their local retention, unless new ones are told to skip them.
    func willGiveUpRecords(of log: RecordLedger) {
        let isKept =
            log.spec.localRetentionMs == TopicSpec.longLocalRetentionMs && log.spec.retentionMs < 0
            && store?.options.skipsUploaded == false
        if log.spec.evictsRecords, !isKept { log.loss.willGiveUp() }
    }

    /// The uploaded records were given up. None of them is after the highest high watermark so far.
    func limitGivenUpRecords(of log: RecordLedger) {
        guard log.loss.givenUpEnd == .max, log.isCertain else { return }
        log.loss.givenUpEnd = max(log.highestStart, log.end, highestHighWatermark(of: log.id)?.value ?? .max)
    }

    /// See `UploadCounter.add`.
    func logVersion(in directory: String, on broker: Int) -> [Int]? {
        let parts = directory.split(separator: "/")
        guard let id = UUID128(String(parts[0])), let index = Int32(parts[1]),
            let partition = node(broker).topology?.topic(id: id)?.partition(index),
            let reader = partition.reader,
            let log = topics?.logs.first(where: { $0.id == partition.id }), let since = log.tieredSinceMs
        else { return nil }
        let marker = Int(truncatingIfNeeded: restoreSchedule.marker ?? 0)
        return [Int(partition.leaderEpoch.value), reader.cutCount, log.loss.trimCount, Int(since), marker]
    }
}
