package import BrokerRuntime
import Client
import HashTreeCollections
import Journal
import Metadata
package import Partitions
package import Requests
package import Vocabulary
import Wire

/// Sends the Fetch requests for the partitions that this loop follows, and decodes the responses.
package final class ReplicaFetcher: PartitionObserver {
    /// A session's first request names all its partitions. Above this many, it is not rebuilt for every failed attempt.
    private static let probeAbove: Int = 256
    /// Limits the retries while a leader is still creating a large topic.
    private static let unknownTopicRetriesPerMs: Int = 4
    private static let unknownTopicRetryMaxMs: Int64 = 1000

    private let loop: LoopEnvironment
    private let peers: PeerConnections
    private let stalls: StallLog
    private let streams: FollowerStreams
    private let assignments: FollowerAssignments
    private let pauses: FollowerPauses
    private let applier: FetchApplier
    /// The partitions that all requests so far have named. For tests.
    private(set) var requestedPartitions: Int = 0

    package init(loop: LoopEnvironment, writer: PartitionWriter, peers: PeerConnections) {
        (self.loop, self.peers, stalls) = (loop, peers, StallLog(loop: loop))
        let appender = FollowerAppender(loop: loop, writer: writer)
        streams = FollowerStreams(loop: loop, peers: peers, appender: appender)
        assignments = FollowerAssignments(
            loop: loop, writer: writer, appender: appender, streams: streams, stalls: stalls)
        pauses = FollowerPauses(
            loop: loop, assignments: assignments, appender: appender,
            adjuster: LogAdjuster(loop: loop, writer: writer), streams: streams, stalls: stalls)
        applier = FetchApplier(
            loop: loop, writer: writer, assignments: assignments, pauses: pauses, appender: appender,
            streams: streams, stalls: stalls)
        streams.applier = applier
        writer.addObserver(self)
    }

    package var skipper: (any RecordSkipper)? {
        get { applier.skipper }
        set { applier.skipper = newValue }
    }

    /// These partitions have a new leader, or none.
    package func leadersChanged(_ partitions: [Partition]) {
        for partition in partitions {
            assignments.remove(partition.key)
            skipper?.forget(partition.key)
            adopt(partition)
        }
    }

    package func adopt(_ partition: Partition) { assignments.adopt(partition) }

    package func connect(to leader: BrokerID, catchesUp: Bool, _ callback: LoopCallback<Bool>) {
        if assignments.isFetching(from: leader, catchesUp: catchesUp) {
            return loop.post(callback.mail(true))
        }
        probe(leader, catchesUp: catchesUp) { [unowned self] in
            loop.post(callback.mail((try? $0.get()) != nil))
        }
    }

    package func move(all: Bool, to target: LoopID) -> Bool { assignments.move(all: all, to: target) }

    // MARK: - Requests

    package var isObserving: Bool { !assignments.isEmpty }

    /// The leader must learn the new durable offset.
    package func partitionAdvanced(_ partition: Partition) {
        if streams[partition]?.acknowledge(partition) == true { return }
        guard !partition.isLed, let session = assignments[partition.key] else { return }
        session.durableMoved(partition.key)
        if session.pacer.isHolding {
            session.pacer.release()
            loop.timers.cancel(session.holdTimer.take())
        }
        assignments.enqueue(session)
    }

    package var hasRequests: Bool { assignments.hasQueued }

    /// Called at the end of each call from the host, so that one request carries all changes.
    package func sendRequests() {
        let epoch = loop.topology.image.brokers[loop.nodeID]?.epoch ?? -1
        for session in assignments.takeQueued() {
            session.isQueued = false
            while let (call, number) = session.nextRequest(
                by: loop.nodeID, epoch: epoch, loop: loop.id, now: loop.now,
                streams: mayPipeline)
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
                    session.requestEnded(number)
                }
            }
            schedulePacedRequest(of: session)
            // The session watches the link's health, and a new one has only the partitions that it fetches.
            if !session.isEstablished, !session.catchesUp { streams.close(from: session.leader) }
        }
    }

    private func mayPipeline(_ partition: Partition) -> Bool { !assignments.isThrottled(partition) }

    private func schedulePacedRequest(of session: LeaderSession) {
        guard !session.isPacingScheduled, let time = session.nextPacedRequestAt(now: loop.now),
            time > loop.now
        else { return }
        session.isPacingScheduled = true
        loop.timers.schedule(at: time) { [unowned self] in
            session.isPacingScheduled = false
            assignments.enqueue(session)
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
            assignments.enqueue(session)
            if head.error == .none {
                stalls.clear(.leader(session.leader))
            } else {
                stalls.note(session, head.error.name)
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
            FollowerPauses.retryMs
                + Int64(parts.count { $0.error == .unknownTopicId } / Self.unknownTopicRetriesPerMs),
            Self.unknownTopicRetryMaxMs)
        var isUrgent: Bool = false
        for part in parts {
            let key = TopicIDPartition(topic: part.topicID, partition: part.index)
            guard let replica = session.copy(key, answeredBy: number) else { continue }
            if part.error == .unknownTopicId {
                pauses.pause(replica, session, "UNKNOWN_TOPIC_ID", forMs: unknownTopicPauseMs)
                continue
            }
            if session.catchesUp {
                pace(session, after: part.records.count, on: replica.partition.disk)
                isUrgent = isUrgent || !part.records.isEmpty && isBelowMinimumISR(key)
            }
            applier.apply(
                part, UnsafeRawBufferPointer(rebasing: response.frame[part.records]), to: replica, session)
        }
        if isUrgent { session.diskPause = nil }
        if !session.pipeline.isPacing(at: loop.now),
            session.pacer.responseHandled(byteCount: response.frame.count, now: loop.now)
        {
            session.holdTimer = loop.timers.schedule(at: loop.now.adding(milliseconds: FetchPacer.holdMs)) {
                [unowned self] in
                session.pacer.timedOut(now: loop.now)
                assignments.enqueue(session)
            }
        }
    }

    /// Its producers are then refused until a replica has caught up.
    private func isBelowMinimumISR(_ key: TopicIDPartition) -> Bool {
        guard let state = loop.topology.image.partitions[key], let topic = loop.topology.topic(id: key.topic)
        else { return false }
        return state.isr.count
            < Redundancy.requiredInSync(
                topic.config.minInSyncReplicas, of: state.replicas.count - state.adding.count)
    }

    private func pace(_ session: LeaderSession, after byteCount: Int, on disk: BrokerDisk) {
        let pause: BackgroundPace.Pause = disk.writeBudget.takeBackground(byteCount, at: loop.now)
        if let old = session.diskPause, old.until > max(loop.now, pause.until) { return }
        session.diskPause = pause
    }

    private func requestFailed(_ number: Int, _ session: LeaderSession, _ reason: String) {
        stalls.note(session, reason)
        if session.answered(number, .networkException, sessionID: 0) || session.isProbing { return }
        probeIfLarge(session)
    }

    private func probe(_ leader: BrokerID, catchesUp: Bool, completion: @escaping PeerConnections.Completion)
    {
        let call = ReplicaFetchCall(
            replica: loop.nodeID, replicaEpoch: -1, sessionID: 0, sessionEpoch: -1, entries: [],
            forgotten: [], limits: ReplicaFetchCall.Limits(waitMs: 0))
        peers.send(call, to: leader, for: catchesUp ? .catchUp : .replication, completion: completion)
    }

    private func probeIfLarge(_ session: LeaderSession) {
        session.isProbing = session.copies.count > Self.probeAbove
        guard session.isProbing else { return assignments.enqueue(session) }
        probe(session.leader, catchesUp: session.catchesUp) { [unowned self] result in
            if case .failure(let failure) = result {
                stalls.note(session, failure.reason)
                return probeIfLarge(session)
            }
            session.isProbing = false
            assignments.enqueue(session)
        }
    }
}
