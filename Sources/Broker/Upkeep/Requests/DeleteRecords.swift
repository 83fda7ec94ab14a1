import CommitLog
import Loops
import Messages
import Metadata
import Partitions
import Vocabulary

/// DeleteRecords (21): moves a log's start. Source: KIP-107.
///
/// On the control loop, because it takes a while: the answer waits until what was deleted does not come back, neither when the broker is
/// killed nor with another leader.
extension ControlLoop {
    func handleDeleteRecords(_ request: DeleteRecordsRequest, _ asked: ControlRequest) {
        let syncs = pendingSyncs(for: request)
        if syncs.isEmpty { return deleteRecords(request, asked, stalled: []) }
        // Kafka succeeds here with any timeout, 0 included.
        let waitMs = min(max(request.timeoutMs, PendingFsync.waitMaxMs), Self.syncWaitMaxMs)
        deletions.add(
            DeletionWaits.SyncWait(syncs: syncs, deadline: now.instant.adding(milliseconds: Int64(waitMs))) { [unowned self] stalled in
                deleteRecords(request, asked, stalled: Set(stalled.map(\.partition.id)))
            })
    }

    /// The request stays queued after its connection closes, so the client's timeout cannot be the only limit.
    private static let syncWaitMaxMs: Int32 = 30_000

    private func pendingSyncs(for request: DeleteRecordsRequest) -> [PendingFsync] {
        let topology = broker.topology.current()
        return request.topics.flatMap { wanted -> [PendingFsync] in
            guard let topic = topology.topic(named: wanted.name) else { return [] }
            return wanted.partitions.compactMap { part in
                guard case .success(let target) = target(wanted.name, in: topology, part.partitionIndex, part.offset) else { return nil }
                return PendingFsync(
                    of: target.partition, inSyncMin: topic.config.minInSyncReplicas, upTo: part.offset == -1 ? nil : Offset(part.offset))
            }
        }
    }

    /// - Parameter stalled: partitions whose fsync did not complete in time. Nothing is deleted from them.
    @_optimize(none)
    private func deleteRecords(_ request: DeleteRecordsRequest, _ asked: ControlRequest, stalled: Set<TopicPartition>) {
        let topology = broker.topology.current()
        var response = DeleteRecordsResponse()
        var targets: [RecordDeletion.Target] = []
        /// Where in the response the targets' results belong.
        var places: [(topic: Int, partition: Int)] = []
        for (topicIndex, wanted) in request.topics.enumerated() {
            var topic = DeleteRecordsResponse.DeleteRecordsTopicResult()
            topic.name = wanted.name
            for (index, partition) in wanted.partitions.enumerated() {
                var result = DeleteRecordsResponse.DeleteRecordsPartitionResult()
                result.partitionIndex = partition.partitionIndex
                result.lowWatermark = -1
                switch target(wanted.name, in: topology, partition.partitionIndex, partition.offset) {
                case .success(let target) where stalled.contains(target.partition.id): result.errorCode = ErrorCode.requestTimedOut.rawValue
                case .success(let target):
                    targets.append(target)
                    places.append((topicIndex, index))
                case .failure(let code): result.errorCode = code.rawValue
                }
                topic.partitions.append(result)
            }
            response.topics.append(topic)
        }
        if targets.isEmpty { return reply(asked.ticket, response) }
        begin(
            RecordDeletion(targets, now: now.timestamp) { [unowned self] deletion in
                var deleted: [(partition: Partition, start: Offset)] = []
                var answered: [(topic: Int, partition: Int)] = []
                for (index, (place, outcome)) in zip(places, deletion.outcomes).enumerated() {
                    switch outcome.result {
                    case .success(let start):
                        response.topics[place.topic].partitions[place.partition].lowWatermark = start.value
                        deleted.append((deletion.targets[index].partition, start))
                        answered.append(place)
                    case .failure(let code):
                        response.topics[place.topic].partitions[place.partition].errorCode = code.rawValue
                    }
                }
                let deadline = asked.deadline ?? now.instant
                deletions.add(
                    .init(targets: deleted, deadline: deadline) { [unowned self] errors in
                        for (place, error) in errors {
                            response.topics[answered[place].topic].partitions[answered[place].partition].errorCode = error.rawValue
                        }
                        reply(asked.ticket, response)
                    })
                answerDeletions()
            })
    }

    private func target(
        _ name: String, in topology: Topology, _ index: Int32, _ offset: Int64
    ) -> Result<RecordDeletion.Target, ErrorCode> {
        if TopicName.isInternal(name) { return .failure(.invalidTopicException) }
        guard let topic = topology.topic(named: name), let partition = topic.partition(index) else {
            return .failure(topology.error(forMissing: index, ofTopicNamed: name))
        }
        if let refusal = partition.refusalToWrite(inSyncMin: 0) { return .failure(refusal.code) }
        // A topic that is only compacted must keep the last value of every key.
        if topic.config.log.cleanupCompact, !topic.config.log.cleanupDelete { return .failure(.policyViolation) }
        let checkpoints = directories.index(of: partition.disk).flatMap { directories[$0].checkpoints }
        return .success(.init(partition: partition, checkpoints: checkpoints, offset: offset))
    }

    func ended(_ deletion: RecordDeletion) {
        for (target, outcome) in zip(deletion.targets, deletion.outcomes) {
            wake(outcome.wake, for: target.partition)
            if let error = outcome.failure { failed(target.partition.disk, error) }
        }
        deletion.finish(deletion)
    }
}
