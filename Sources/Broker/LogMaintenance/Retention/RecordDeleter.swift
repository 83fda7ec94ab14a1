import BrokerRuntime
import CommitLog
import Metadata
import Partitions
package import Replicas
package import Vocabulary

/// Advances log start offsets (KIP-107). A deletion completes only when the records cannot come back, neither
/// after a crash nor with another leader.
package final class RecordDeleter: LoopService {
    /// An offset of -1 means the high watermark.
    package typealias Deletion = (partition: TopicPartition, offset: Int64)
    /// The offset is the new log start offset, or -1 if the leader deleted nothing.
    package typealias Outcome = (start: Offset, error: ErrorCode)

    /// A request stays queued after its connection closes, so the client's timeout cannot be the only limit.
    private static let syncWaitMaxMs: Int32 = 30_000

    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private let disks: DiskMonitor
    private var waits: DeletionWaits = DeletionWaits()

    package init(loop: ControlEnvironment, controller: ControllerClient, disks: DiskMonitor) {
        self.controller = controller
        self.loop = loop
        self.disks = disks
    }

    var nextWake: Instant? { waits.nextLook(loop.now) }

    /// - Parameter deadline: until when the followers are waited for.
    /// - Parameter completion: receives one outcome per deletion.
    package func delete(
        _ deletions: [Deletion], timeoutMs: Int32, deadline: Instant,
        completion: @escaping ([Outcome]) -> Void
    ) {
        let topology = loop.broker.topology.current()
        // Kafka succeeds with any timeout, including 0.
        let waitMs = min(max(timeoutMs, PendingFsync.waitMaxMs), Self.syncWaitMaxMs)
        let holdEnd = loop.now.adding(milliseconds: Int64(min(waitMs, max(timeoutMs, 0)) / 3))
        var held: [TopicPartition: (replica: Partition, logEnd: Offset)] = [:]
        let pending: [(partition: TopicPartition, isPending: () -> Bool)] = deletions.compactMap { deletion in
            guard case .success(let target) = target(of: deletion, in: topology),
                let topic = topology.topic(id: target.partition.topicID)
            else { return nil }
            let end = deletion.offset == -1 ? nil : Offset(deletion.offset)
            let sync = PendingFsync(
                of: target.partition, inSyncMin: topic.config.minInSyncReplicas, upTo: end)
            let isEmpty = end.map { $0 <= target.partition.tier.log?.start ?? 0 } ?? false
            let isHeld = isEmpty ? nil : loop.remoteTier?.holdDeletion(in: target.partition, until: holdEnd)
            if isHeld != nil { held[deletion.partition] = (target.partition, target.partition.logEnd) }
            let isPending = {
                isHeld?() == true || sync?.isPending() == true
                    || Self.isHighWatermarkStale(target.partition, for: end)
            }
            return isPending() ? (deletion.partition, isPending) : nil
        }
        if pending.isEmpty { return trimRemote(deletions, stalled: [], deadline, completion) }
        waits.add(
            DeletionWaits.SyncWait(pending: pending, deadline: loop.now.adding(milliseconds: Int64(waitMs))) {
                [unowned self, held] stalled in
                // Records that were produced during the wait stay.
                var deletions = deletions
                for (index, deletion) in deletions.enumerated() where deletion.offset == -1 {
                    guard let (replica, logEnd) = held[deletion.partition] else { continue }
                    deletions[index].offset = min(logEnd, replica.highWatermark).value
                }
                trimRemote(deletions, stalled: Set(stalled), deadline, completion)
            })
    }

    /// Until its followers have fetched, a new leader's high watermark may be below acknowledged records (KIP-207).
    private static func isHighWatermarkStale(_ partition: Partition, for end: Offset?) -> Bool {
        guard let bounds = try? partition.bounds(currentEpoch: .unknown), bounds.isBehindItsPast else {
            return false
        }
        return end.map { $0 > bounds.highWatermark && $0 <= partition.logEnd } ?? true
    }

    func advance() {
        for wait in waits.takeResumable(at: loop.now) { wait.resume(wait.pending.map(\.partition)) }
        for (wait, errors) in waits.takeEnded(at: loop.now) { wait.finish(errors) }
    }

    /// - Parameter stalled: the partitions whose high watermark did not move in time. Nothing is deleted from them.
    private func trimRemote(
        _ deletions: [Deletion], stalled: Set<TopicPartition>, _ deadline: Instant,
        _ completion: @escaping ([Outcome]) -> Void
    ) {
        let topology = loop.broker.topology.current()
        var (resolved, errors, pendingCount) = (deletions, [Int: ErrorCode](), 1)
        let finishOne = { [unowned self] in
            pendingCount -= 1
            if pendingCount == 0 { start(resolved, errors: errors, deadline, completion) }
        }
        for (position, deletion) in deletions.enumerated() {
            if stalled.contains(deletion.partition) { errors[position] = .requestTimedOut }
            // The metadata has the log start of a partition that uses the bucket, and must change first.
            guard errors[position] == nil,
                let partition = try? target(of: deletion, in: topology).get().partition,
                partition.tier.isTiered || partition.tier.log?.manifest != nil
            else { continue }
            let end = deletion.offset == -1 ? partition.highWatermark : Offset(deletion.offset)
            guard end >= 0, end <= partition.highWatermark else {
                errors[position] = .offsetOutOfRange
                continue
            }
            (resolved[position].offset, pendingCount) = (end.value, pendingCount + 1)
            let limit = max(deadline, loop.now.adding(milliseconds: Int64(PendingFsync.waitMaxMs)))
            let (key, epoch) = (partition.key, partition.leaderEpoch)
            let isExpiry = loop.remoteTier?.beginDeletion(in: partition, before: end) == true
            controller.submit(
                .remote(isExpiry ? .expire(key, epoch, start: end) : .trim(key, epoch, start: end)),
                deadline: limit
            ) {
                errors[position] = $0.error.map { $0.code == .notController ? .requestTimedOut : $0.code }
                finishOne()
            }
        }
        finishOne()
    }

    /// - Parameter errors: of the deletions that have failed already, by position.
    private func start(
        _ deletions: [Deletion], errors: [Int: ErrorCode], _ deadline: Instant,
        _ completion: @escaping ([Outcome]) -> Void
    ) {
        let topology = loop.broker.topology.current()
        var outcomes = [Outcome](repeating: (-1, .none), count: deletions.count)
        var (targets, positions) = ([RecordDeletion.Target](), [Int]())
        for (position, deletion) in deletions.enumerated() {
            switch target(of: deletion, in: topology) {
            case .failure(let error): outcomes[position].error = error
            case .success where errors[position] != nil: outcomes[position].error = errors[position]!
            case .success(let target):
                targets.append(target)
                positions.append(position)
            }
        }
        if targets.isEmpty { return completion(outcomes) }
        let work = RecordDeletion(targets, now: loop.turn.now.timestamp)
        loop.work.run(work, in: WorkPlace(maintaining: targets.map(\.partition.disk))) { [unowned self] in
            var (deleted, awaited) = ([(partition: Partition, start: Offset)](), [Int]())
            for (index, outcome) in work.outcomes.enumerated() {
                let (partition, position) = (work.targets[index].partition, positions[index])
                loop.wake(outcome.wake, for: partition)
                if let error = outcome.failure { disks.failed(partition.disk, error) }
                switch outcome.result {
                case .failure(let error): outcomes[position].error = error
                case .success(let localStart):
                    let start = partition.tier.isTiered ? partition.tier.logStart : localStart
                    outcomes[position].start = start
                    deleted.append((partition, start))
                    awaited.append(position)
                }
            }
            controller.report(deleted.map { ($0.partition.key, $0.partition.removals) }) { [unowned self] in
                waits.add(
                    DeletionWaits.Wait(targets: deleted, deadline: deadline) { errors in
                        for (index, error) in errors { outcomes[awaited[index]].error = error }
                        completion(outcomes)
                    })
                advance()
            }
        }
    }

    private func target(of deletion: Deletion, in topology: Topology) -> Result<
        RecordDeletion.Target, ErrorCode
    > {
        let id = deletion.partition
        if TopicName.isInternal(id.topic) { return .failure(.invalidTopicException) }
        guard let topic = topology.topic(named: id.topic), let partition = topic.partition(id.partition)
        else {
            return .failure(topology.error(forMissing: id.partition, ofTopicNamed: id.topic))
        }
        if let refusal = partition.refusalToWrite(inSyncMin: 0) { return .failure(refusal.code) }
        // A topic that is only compacted must keep the last value of every key. A mirror repeats what its source has deleted.
        if topic.config.log.cleanupCompact, !topic.config.log.cleanupDelete, !topic.config.log.isMirror {
            return .failure(.policyViolation)
        }
        let checkpoints = loop.directories.index(of: partition.disk).flatMap {
            loop.directories[$0].checkpoints
        }
        return .success(
            RecordDeletion.Target(partition: partition, checkpoints: checkpoints, offset: deletion.offset))
    }
}
