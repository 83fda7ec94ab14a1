import BrokerRuntime
import Client
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Applies one partition of a leader's Fetch response to its replica.
final class FetchApplier {
    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let assignments: FollowerAssignments
    private let pauses: FollowerPauses
    private let appender: FollowerAppender
    private let streams: FollowerStreams
    private let stalls: StallLog
    var skipper: (any RecordSkipper)?

    init(
        loop: LoopEnvironment, writer: PartitionWriter, assignments: FollowerAssignments,
        pauses: FollowerPauses, appender: FollowerAppender, streams: FollowerStreams, stalls: StallLog
    ) {
        self.loop = loop
        self.writer = writer
        self.assignments = assignments
        self.pauses = pauses
        self.appender = appender
        self.streams = streams
        self.stalls = stalls
    }

    func apply(
        _ part: FetchedPartition, _ records: UnsafeRawBufferPointer, to replica: LeaderSession.Copy,
        _ session: LeaderSession
    ) {
        let (partition, queuedEnd) = (replica.partition, appender.queuedEnd(of: replica.partition))
        if !records.isEmpty || part.diverging != nil || part.error == .offsetOutOfRange {
            let first =
                records.count < 8 ? nil : Offset(Int64(bigEndian: records.loadUnaligned(as: Int64.self)))
            guard session.accepts(partition.key, firstOffset: first, queuedEnd: queuedEnd, for: replica)
            else { return }
        }
        if let diverging = part.diverging {
            return pauses.adjust(.truncate(to: diverging.endOffset, epoch: diverging.epoch), replica, session)
        }
        if loop.hasRemoteLogs, part.logStartOffset >= 0,
            part.error == .none || part.error == .offsetOutOfRange
        {
            if let skipper,
                skipper.shouldSkip(
                    partition, leaderStart: part.logStartOffset, isInSync: assignments.isInSync(partition))
            {
                return skipUploaded(replica, session, leaderStart: part.logStartOffset)
            }
            partition.tier.noteLeaderStart(
                part.logStartOffset, isChecked: part.error == .none && partition.logEnd > part.logStartOffset)
        }
        switch part.error {
        case .none: break
        case .offsetOutOfRange where part.logStartOffset >= 0:
            return pauses.adjust(.reset(at: part.logStartOffset), replica, session)
        default:
            return pauses.pause(replica, session, part.error.name)
        }
        guard var position = partition.position(replicated: part.removals.replicated),
            position.leaderEpoch == replica.leaderEpoch
        else { return }
        if let queuedEnd { position.end = queuedEnd }
        if position.needsStartCheck, part.logStartOffset >= 0 {
            // A replica that may be joining the ISR, or that can be elected, keeps its log.
            if part.logStartOffset < position.startOffset, replica.toldStart < 0,
                loop.topology.image.partitions[partition.key]?.eligibleLeaders.contains(loop.nodeID) == false
            {
                let leader = RemovalHistory.Source(
                    broker: position.leader,
                    mark: .init(offset: part.removals.offset, generation: part.removals.generation))
                return pauses.adjust(
                    .copy(leader, from: part.logStartOffset, stores: false), replica, session)
            }
            partition.tier.markStartChecked()
        }
        if !records.isEmpty, appender.lacksRoom(for: partition) {
            // Only the leader's deletions free space here.
            if min(part.logStartOffset, position.end) > position.startOffset {
                return pauses.adjust(.moveStart(part.logStartOffset), replica, session)
            }
            return pauses.pause(replica, session, "the log directory is full")
        }
        if let adjustment = part.adjustment(for: position, records: records) {
            return pauses.adjust(adjustment, replica, session)
        }
        // The leader cannot check records that it has deleted. Its high watermark must not expose a diverged one.
        let isUnchecked = position.startOffset < position.end && position.end <= part.logStartOffset
        if records.isEmpty {
            stalls.clear(.partition(partition.key))
            session.leaderStarts(partition.key, at: part.logStartOffset)
            if !isUnchecked {
                appender.follow(highWatermark: part.highWatermark, in: partition, epoch: replica.leaderEpoch)
            }
        } else if isUnchecked {
            return pauses.adjust(.moveStart(part.logStartOffset), replica, session)
        } else if !append(records, of: part, to: replica, session) {
            return
        }
        // Also before an adjustment: on an idle partition this is the last response, and the records need an fsync.
        if session.catchesUp || !records.isEmpty {
            session.setCaughtUp(
                partition.key, appender.queuedEnd(of: partition) ?? partition.logEnd >= part.highWatermark)
        }
        if part.logStartOffset > position.startOffset {
            return pauses.adjust(.moveStart(part.logStartOffset), replica, session)
        }
        assignments.promoteIfCaughtUp(partition.key, session)
        guard !records.isEmpty, !session.catchesUp else { return }
        if !assignments.demoteIfBehind(partition.key, session) { joinStream(partition, after: part, session) }
    }

    /// An in-sync replica that receives records gets the next ones from the stream. It stays in its session, held.
    private func joinStream(_ partition: Partition, after part: FetchedPartition, _ session: LeaderSession) {
        guard session.isEstablished,
            let copy = session.copies[partition.key], copy.mayJoinStream(at: loop.now),
            appender.queuedEnd(of: partition) == nil, assignments.isInSync(partition),
            let position = partition.position(waking: loop.id),
            position.leaderEpoch == copy.leaderEpoch, position.fetchOffset == position.end,
            position.end >= max(part.removals.offset, position.removals.mark.offset)
        else { return }
        let terms = StreamSource.Terms(
            epoch: position.leaderEpoch, logStart: part.logStartOffset,
            removals: .init(offset: part.removals.offset, generation: part.removals.generation))
        guard streams.add(partition, at: position, terms: terms) else { return }
        session.hold(partition.key)
        session.afterRequestsInFlight { [unowned self] in
            streams[partition]?.acknowledge(partition, always: true)
        }
    }

    private func append(
        _ records: UnsafeRawBufferPointer, of part: FetchedPartition, to replica: LeaderSession.Copy,
        _ session: LeaderSession
    ) -> Bool {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        let (highWatermark, times) = (
            part.highWatermark, part.appendTimes.flatMap(AppendTimes.init(decoding:))
        )
        loop.counters.copiedBytes += UInt64(records.count)
        if let appended = appender.appendOnLoop(
            records, times: times, to: partition, epoch: epoch, highWatermark: highWatermark,
            isCatchingUp: session.catchesUp)
        {
            guard record(appended, of: replica, session) else { return false }
        } else if case let queue = writer.queue(of: partition.disk), queue.isFull {
            pauses.pause(
                replica, session, "too many records wait for the disk",
                forMs: queue.isHung ? FollowerPauses.fullDiskRetryMs : FollowerPauses.retryMs)
            return false
        } else {
            let takesMore = appender.enqueue(
                records, times: times, to: partition, epoch: epoch, highWatermark: highWatermark,
                isCatchingUp: session.catchesUp
            ) { [unowned self] in
                written($0, to: partition, epoch: epoch)
            }
            if takesMore { session.queued(partition.key) } else { pauses.holdUntilWritten(replica, session) }
        }
        if assignments.isThrottled(partition) {
            appender.whenDrained(partition, nil)
            session.hold(partition.key)
            loop.broker.throttles.follower.charge(records.count, at: loop.now)
            pauses.resume(partition, epoch)
        }
        return true
    }

    /// - Returns: whether the append succeeded.
    private func record(
        _ appended: Partition.Appended, of replica: LeaderSession.Copy, _ session: LeaderSession
    ) -> Bool {
        let key = replica.partition.key
        session.pacer.appended(isJournaled: appended.journalWrite != nil, now: loop.now)
        if let failure = appended.failure {
            // The local disk is fine, so the leader's copy may be corrupt.
            if failure.diskError == nil, failure.code == .kafkaStorageError { session.suspect(key) }
            if !replica.isHeld { pauses.pause(replica, session, failure.message) }
            return false
        }
        stalls.clear(.partition(key))
        if replica.isHeld { return true }
        if appended.isPartial { session.wantsMore(key) } else { session.appended(key) }
        return true
    }

    /// A queued append has ended. The replica may be in another session by now.
    func written(_ appended: Partition.Appended, to partition: Partition, epoch: LeaderEpoch) {
        guard let session = assignments[partition.key], let replica = session.copies[partition.key],
            replica.partition === partition, replica.leaderEpoch == epoch
        else { return }
        _ = record(appended, of: replica, session)
        assignments.enqueue(session)
    }

    private func skipUploaded(_ replica: LeaderSession.Copy, _ session: LeaderSession, leaderStart: Offset) {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        session.hold(partition.key)
        skipper?.load(for: partition, leaderStart: leaderStart) { [unowned self] adjustment in
            guard let current = session.copies[partition.key], current.partition === partition,
                current.leaderEpoch == epoch
            else { return }
            if let adjustment {
                pauses.adjust(adjustment, current, session)
            } else {
                pauses.resume(partition, epoch)
            }
        }
    }

    func leftStream(_ partition: Partition) { pauses.leftStream(partition) }
}
