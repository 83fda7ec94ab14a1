import BrokerRuntime
import Client
import CommitLog
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
package import Partitions
import Ports
package import Requests
import Vocabulary
import Wire

/// Replicates the partitions that this broker follows and that are assigned to this loop.
package final class ReplicaFetcher: PartitionObserver {
    /// Each leader has two sessions. Replicas that catch up cause large responses and disk reads, which must
    /// not delay the in-sync replicas that producers wait for.
    private struct SessionKey: Hashable {
        let leader: BrokerID
        let isCatchingUp: Bool
    }

    private static let retryMs: Int64 = 50
    /// Longer, because everything that the leader sends to a full disk is discarded.
    private static let fullDiskRetryMs: Int64 = 2000
    /// A throttled replica may join the ISR at any time, and must then fetch at once.
    private static let throttleCheckMs: Int64 = 100
    /// A session's first request names all its partitions. Above this many, it is not rebuilt for every failed attempt.
    private static let probeAbove: Int = 256
    /// Limits the retries while a leader is still creating a large topic.
    private static let unknownTopicRetriesPerMs: Int = 4
    private static let unknownTopicRetryMaxMs: Int64 = 1000

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let peers: PeerConnections
    private let appender: FollowerAppender
    private let adjuster: LogAdjuster
    package var skipper: (any RecordSkipper)?
    private var sessions: [SessionKey: LeaderSession] = [:]
    private var assignments: [TopicIDPartition: LeaderSession] = [:]
    /// The sessions that may have a request to send.
    private var queued: [LeaderSession] = []
    private lazy var limits: ReplicaFetchCall.Limits = ReplicaFetchCall.Limits(
        bytesMax: Int32(clamping: max(1, loop.configs[ReplicationProperties.fetchResponseMaxBytes])),
        partitionBytesMax: Int32(clamping: max(1, loop.configs[ReplicationProperties.fetchMaxBytes])))
    private var stalls: ReplicationStalls = ReplicationStalls()
    /// The partitions that all requests so far have named. For tests.
    private(set) var requestedPartitions: Int = 0

    package init(loop: LoopEnvironment, writer: PartitionWriter, peers: PeerConnections) {
        self.loop = loop
        self.writer = writer
        self.peers = peers
        appender = FollowerAppender(loop: loop, writer: writer)
        adjuster = LogAdjuster(loop: loop, writer: writer)
        writer.addObserver(self)
    }

    // MARK: - Assignment

    /// These partitions have a new leader, or none.
    package func leadersChanged(_ partitions: [Partition]) {
        for partition in partitions {
            remove(partition.key)
            skipper?.forget(partition.key)
            guard let place = partition.place,
                partition.fetcherLoop(from: place.leader, on: loop.nodeID, of: loop.broker.config.dataLoops)
                    == loop.id
            else { continue }
            let key = SessionKey(leader: place.leader, isCatchingUp: !isInSync(partition))
            add(partition, leaderEpoch: place.leaderEpoch, to: key)
        }
    }

    private func add(_ partition: Partition, leaderEpoch: LeaderEpoch, to key: SessionKey) {
        let session =
            sessions[key] ?? LeaderSession(leader: key.leader, catchesUp: key.isCatchingUp, limits: limits)
        if sessions[key] == nil {
            session.isWriting = { [unowned appender] in appender.queuedEnd(of: $0) != nil }
        }
        (sessions[key], assignments[partition.key]) = (session, session)
        session.add(partition, leaderEpoch: leaderEpoch)
        enqueue(session)
    }

    private func remove(_ key: TopicIDPartition) {
        guard let session = assignments.removeValue(forKey: key) else { return }
        session.remove(key)
        stalls.clear(.partition(key))
        enqueue(session)
    }

    private func isInSync(_ partition: Partition) -> Bool {
        loop.topology.image.partitions[partition.key]?.isr.contains(loop.nodeID) ?? false
    }

    // MARK: - Requests

    /// The leader must learn the new durable offset.
    package func partitionAdvanced(_ partition: Partition) {
        guard !assignments.isEmpty, let session = assignments[partition.key] else { return }
        session.durableMoved(partition.key)
        if session.pacer.isHolding {
            session.pacer.release()
            loop.timers.cancel(session.holdTimer.take())
        }
        enqueue(session)
    }

    private func enqueue(_ session: LeaderSession) {
        if session.isQueued { return }
        session.isQueued = true
        queued.append(session)
    }

    /// Called at the end of each call from the host, so that one request carries all changes.
    /// - Returns: whether any session had changes.
    package func sendRequests() -> Bool {
        if queued.isEmpty { return false }
        let epoch = loop.topology.image.brokers[loop.nodeID]?.epoch ?? -1
        for session in queued {
            session.isQueued = false
            while let (call, number) = session.nextRequest(
                by: loop.nodeID, epoch: epoch, loop: loop.id, now: loop.now, streams: mayStream)
            {
                requestedPartitions += call.entries.count
                let purpose: PeerPurpose = session.catchesUp ? .catchUp : .replication
                peers.send(call, to: session.leader, for: purpose, waitMs: call.limits.waitMs) {
                    [unowned self, sentAt = loop.now] in
                    switch $0 {
                    case .success(let response):
                        session.window.received(
                            byteCount: response.frame.count, requestedAt: sentAt, now: loop.now)
                        handle(response, number, session, sentAt: sentAt)
                    case .failure(let failure): requestFailed(number, session, failure.reason)
                    }
                }
            }
            schedulePacedRequest(of: session)
        }
        queued.removeAll(keepingCapacity: true)
        return true
    }

    private func mayStream(_ partition: Partition) -> Bool {
        loop.topology.image.metadataVersion >= .streamedReplication && !isThrottled(partition)
    }

    private func schedulePacedRequest(of session: LeaderSession) {
        guard !session.isPacingScheduled, let time = session.nextPacedRequestAt(now: loop.now),
            time > loop.now
        else { return }
        session.isPacingScheduled = true
        loop.timers.schedule(at: time) { [unowned self] in
            session.isPacingScheduled = false
            enqueue(session)
        }
    }

    // MARK: - Responses

    private func handle(
        _ response: PeerConnections.Response, _ number: Int, _ session: LeaderSession, sentAt: Instant
    ) {
        var parts: [FetchedPartition] = []
        var at = response.bodyAt
        do throws(WireError) {
            let head = try walkFetchResponse(response.frame.bytes, &at, version: response.version) {
                parts.append($0)
            }
            enqueue(session)
            if head.error == .none {
                stalls.clear(.leader(session.leader))
            } else {
                noteStall(of: session, head.error.name)
            }
            guard session.answered(number, head.error, sessionID: head.sessionID) else { return }
        } catch {
            loop.turn.log(
                .error, "Received a malformed Fetch response from the leader.",
                [("leader", "\(session.leader)"), ("reason", "\(error)")])
            return requestFailed(number, session, "\(error)")
        }
        session.pipeline.received(
            recordBytes: parts.reduce(0) { $0 + $1.records.count }, requestedAt: sentAt, now: loop.now)
        let unknownTopicPauseMs = min(
            Self.retryMs + Int64(parts.count { $0.error == .unknownTopicId } / Self.unknownTopicRetriesPerMs),
            Self.unknownTopicRetryMaxMs)
        for part in parts {
            let key = TopicIDPartition(topic: part.topicID, partition: part.index)
            guard let replica = session.copy(key, answeredBy: number) else { continue }
            if part.error == .unknownTopicId {
                pause(replica, session, "UNKNOWN_TOPIC_ID", forMs: unknownTopicPauseMs)
                continue
            }
            apply(part, UnsafeRawBufferPointer(rebasing: response.frame[part.records]), to: replica, session)
        }
        if !session.pipeline.isPacing(at: loop.now),
            session.pacer.responseHandled(byteCount: response.frame.count, now: loop.now)
        {
            session.holdTimer = loop.timers.schedule(at: loop.now.adding(milliseconds: FetchPacer.holdMs)) {
                [unowned self] in
                session.pacer.timedOut(now: loop.now)
                enqueue(session)
            }
        }
    }

    private func requestFailed(_ number: Int, _ session: LeaderSession, _ reason: String) {
        noteStall(of: session, reason)
        if session.answered(number, .networkException, sessionID: 0) || session.isProbing { return }
        probeIfLarge(session)
    }

    private func probeIfLarge(_ session: LeaderSession) {
        session.isProbing = session.copies.count > Self.probeAbove
        guard session.isProbing else { return enqueue(session) }
        let call = ReplicaFetchCall(
            replica: loop.nodeID, replicaEpoch: -1, sessionID: 0, sessionEpoch: -1, entries: [],
            forgotten: [],
            limits: ReplicaFetchCall.Limits(waitMs: 0))
        peers.send(call, to: session.leader, for: session.catchesUp ? .catchUp : .replication) {
            [unowned self] result in
            if case .failure(let failure) = result {
                noteStall(of: session, failure.reason)
                return probeIfLarge(session)
            }
            session.isProbing = false
            enqueue(session)
        }
    }

    private func apply(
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
            return adjust(.cut(to: diverging.endOffset, epoch: diverging.epoch), replica, session)
        }
        if loop.topology.image.remote.hasLogs, part.logStartOffset >= 0,
            part.error == .none || part.error == .offsetOutOfRange
        {
            if let skipper,
                skipper.shouldSkip(partition, leaderStart: part.logStartOffset, isInSync: isInSync(partition))
            {
                return skipUploaded(replica, session, leaderStart: part.logStartOffset)
            }
            partition.tier.noteLeaderStart(part.logStartOffset)
        }
        switch part.error {
        case .none: break
        case .offsetOutOfRange where part.logStartOffset >= 0:
            return adjust(.beginAnew(at: part.logStartOffset), replica, session)
        default: return pause(replica, session, part.error.name)
        }
        guard var place = partition.place(toldReplicated: part.removals.replicated),
            place.leaderEpoch == replica.leaderEpoch
        else { return }
        if let queuedEnd { place.end = queuedEnd }
        if !records.isEmpty, lacksRoom(for: partition) {
            // Only the leader's deletions free space here.
            if min(part.logStartOffset, place.end) > place.startOffset {
                return adjust(.beginAt(part.logStartOffset), replica, session)
            }
            return pause(replica, session, "the log directory is full")
        }
        if let adjustment = part.adjustment(
            for: place, records: records,
            storesRemovals: loop.topology.image.metadataVersion >= .coordinatedCompaction)
        {
            return adjust(adjustment, replica, session)
        }
        if records.isEmpty {
            stalls.clear(.partition(partition.key))
            session.leaderStarts(partition.key, at: part.logStartOffset)
            appender.follow(highWatermark: part.highWatermark, in: partition, epoch: replica.leaderEpoch)
        } else if !append(records, highWatermark: part.highWatermark, to: replica, session) {
            return
        }
        // Also before an adjustment: on an idle partition this is the last response, and the records need an fsync.
        if session.catchesUp {
            session.setCaughtUp(
                partition.key, appender.queuedEnd(of: partition) ?? partition.logEnd >= part.highWatermark)
        }
        if part.logStartOffset > place.startOffset {
            return adjust(.beginAt(part.logStartOffset), replica, session)
        }
        promoteIfCaughtUp(partition.key, session)
    }

    private func append(
        _ records: UnsafeRawBufferPointer, highWatermark: Offset, to replica: LeaderSession.Copy,
        _ session: LeaderSession
    ) -> Bool {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        loop.counters.copiedBytes += UInt64(records.count)
        if let appended = appender.appendOnLoop(
            records, to: partition, epoch: epoch, highWatermark: highWatermark,
            isCatchingUp: session.catchesUp)
        {
            guard record(appended, of: replica, session) else { return false }
        } else if case let queue = writer.queue(of: partition.disk), queue.isFull {
            pause(
                replica, session, "too many records wait for the disk",
                forMs: queue.isHung ? Self.fullDiskRetryMs : Self.retryMs)
            return false
        } else {
            let takesMore = appender.enqueue(
                records, to: partition, epoch: epoch, highWatermark: highWatermark,
                isCatchingUp: session.catchesUp
            ) { [unowned self] in
                written($0, to: partition, epoch: epoch)
            }
            if takesMore { session.queued(partition.key) } else { holdUntilWritten(replica, session) }
        }
        if isThrottled(partition) {
            appender.whenDrained(partition, nil)
            session.hold(partition.key)
            loop.broker.throttles.follower.charge(records.count, at: loop.now)
            resume(partition, epoch)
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
            if !replica.isHeld { pause(replica, session, failure.message) }
            return false
        }
        stalls.clear(.partition(key))
        if replica.isHeld { return true }
        if appended.isPartial { session.wantsMore(key) } else { session.appended(key) }
        return true
    }

    /// A queued append has ended. The replica may be in another session by now.
    private func written(_ appended: Partition.Appended, to partition: Partition, epoch: LeaderEpoch) {
        guard let session = assignments[partition.key], let replica = session.copies[partition.key],
            replica.partition === partition, replica.leaderEpoch == epoch
        else { return }
        _ = record(appended, of: replica, session)
        enqueue(session)
    }

    private func holdUntilWritten(_ replica: LeaderSession.Copy, _ session: LeaderSession) {
        session.hold(replica.partition.key)
        appender.whenDrained(replica.partition) { [unowned self] hasFailed in
            let (partition, epoch) = (replica.partition, replica.leaderEpoch)
            if hasFailed {
                resume(partition, epoch, at: loop.now.adding(milliseconds: Self.retryMs))
            } else {
                resume(partition, epoch)
            }
        }
    }

    /// A replica that catches up does not fsync. It can join the ISR only once its log is durable.
    private func promoteIfCaughtUp(_ key: TopicIDPartition, _ session: LeaderSession) {
        guard session.catchesUp, let replica = session.copies[key], replica.hasCaughtUp, !replica.isHeld
        else { return }
        remove(key)
        add(
            replica.partition, leaderEpoch: replica.leaderEpoch,
            to: SessionKey(leader: session.leader, isCatchingUp: false))
        writer.requestSync(of: replica.partition)
    }

    // MARK: - Pausing

    private func skipUploaded(_ replica: LeaderSession.Copy, _ session: LeaderSession, leaderStart: Offset) {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        session.hold(partition.key)
        skipper?.load(for: partition, leaderStart: leaderStart) { [unowned self] producers in
            guard let current = session.copies[partition.key], current.partition === partition,
                current.leaderEpoch == epoch
            else { return }
            if let producers {
                adjust(.resume(after: producers), current, session)
            } else {
                resume(partition, epoch)
            }
        }
    }

    private func adjust(
        _ adjustment: Partition.Adjustment, _ replica: LeaderSession.Copy, _ session: LeaderSession
    ) {
        let (partition, epoch) = (replica.partition, replica.leaderEpoch)
        if appender.queuedEnd(of: partition) != nil {
            // Any other adjustment depends on the log end. The leader's next response repeats the need for it.
            guard case .beginAt = adjustment else { return holdUntilWritten(replica, session) }
            appender.whenDrained(partition, nil)
        }
        session.hold(partition.key)
        noteStall(of: partition, session, adjustment.stallReason)
        adjuster.apply(adjustment, to: partition, leaderEpoch: epoch) { [unowned self] outcome in
            switch outcome {
            case .changed: resume(partition, epoch)
            // The leader would send the same response again at once.
            case .unchanged: resume(partition, epoch, at: loop.now.adding(milliseconds: Self.retryMs))
            // The replica stays paused until the controller begins another leader epoch.
            case .refused: break
            }
        }
    }

    /// The leader may not know yet that it leads, or the local disk may be full.
    private func pause(
        _ replica: LeaderSession.Copy, _ session: LeaderSession, _ reason: String, forMs: Int64 = retryMs
    ) {
        let partition = replica.partition
        session.hold(partition.key)
        noteStall(of: partition, session, reason)
        loop.turn.log(
            .debug, "Paused replication of a partition.", partition.id.logFields + [("reason", reason)])
        let pauseMs = lacksRoom(for: partition) ? Self.fullDiskRetryMs : forMs
        resume(partition, replica.leaderEpoch, at: loop.now.adding(milliseconds: pauseMs))
    }

    private func resume(_ partition: Partition, _ epoch: LeaderEpoch, at time: Instant) {
        loop.timers.schedule(at: time) { [unowned self] in resume(partition, epoch) }
    }

    private func resume(_ partition: Partition, _ epoch: LeaderEpoch) {
        guard let session = assignments[partition.key], session.copies[partition.key]?.leaderEpoch == epoch
        else { return }
        if isThrottled(partition), let free = loop.broker.throttles.follower.nextFree(after: loop.now) {
            return resume(
                partition, epoch, at: min(free, loop.now.adding(milliseconds: Self.throttleCheckMs)))
        }
        session.wantsMore(partition.key)
        enqueue(session)
        promoteIfCaughtUp(partition.key, session)
    }

    /// KIP-73.
    private func isThrottled(_ partition: Partition) -> Bool {
        guard loop.broker.throttles.follower.isLimited, let topic = loop.topology.topic(id: partition.topicID)
        else { return false }
        return topic.config.throttledFollowers.contains(partition.id.partition, on: loop.nodeID)
            && !isInSync(partition)
    }

    private func lacksRoom(for partition: Partition) -> Bool {
        let (disk, minFreeBytes) = (partition.disk, loop.broker.config.diskMinFreeBytes)
        guard disk.standing == .full || disk.available < minFreeBytes else { return false }
        return
            !(TopicName.isInternal(partition.id.topic)
            && disk.hasRoomForCoordinators(minFreeBytes: minFreeBytes))
    }

    private func noteStall(
        of partition: Partition, _ session: LeaderSession, _ reason: @autoclosure () -> String
    ) {
        guard let stalledMs = stalls.failed(.partition(partition.key), at: loop.now) else { return }
        loop.turn.log(
            .warning, "A follower makes no progress.",
            partition.id.logFields + [
                ("leader", "\(session.leader)"), ("log.end.offset", "\(partition.logEnd)"),
                ("stalled.ms", "\(stalledMs)"),
                ("reason", reason()),
            ])
    }

    private func noteStall(of session: LeaderSession, _ reason: String) {
        guard !session.copies.isEmpty, let stalledMs = stalls.failed(.leader(session.leader), at: loop.now)
        else { return }
        loop.turn.log(
            .warning, "Followers cannot fetch from their leader.",
            [
                ("leader", "\(session.leader)"), ("partitions", "\(session.copies.count)"),
                ("stalled.ms", "\(stalledMs)"),
                ("reason", reason),
            ])
    }
}
