import BrokerRuntime
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Assigns one loop's followed partitions to fetch sessions, and moves them to other loops.
final class FollowerAssignments {
    /// Each leader has two sessions. Replicas that catch up cause large responses and disk reads, which must
    /// not delay the in-sync replicas that producers wait for.
    private struct SessionKey: Hashable {
        let leader: BrokerID
        let isCatchingUp: Bool
    }

    /// A replica that has just caught up may lag for a response or two.
    private static let laggingResponsesMax: Int = 3

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let appender: FollowerAppender
    private let streams: FollowerStreams
    private let stalls: StallLog
    private var sessions: [SessionKey: LeaderSession] = [:]
    private var assignments: [TopicIDPartition: LeaderSession] = [:]
    /// The sessions whose partitions wait for another loop's connection.
    private var connecting: Set<ObjectIdentifier> = []
    /// The sessions that may have a request to send.
    private var queued: WorkList<LeaderSession> = WorkList()
    private lazy var limits: ReplicaFetchCall.Limits = ReplicaFetchCall.Limits(
        bytesMax: Int32(clamping: max(1, loop.configs[ReplicationProperties.fetchResponseMaxBytes])),
        partitionBytesMax: Int32(clamping: max(1, loop.configs[ReplicationProperties.fetchMaxBytes])))

    init(
        loop: LoopEnvironment, writer: PartitionWriter, appender: FollowerAppender, streams: FollowerStreams,
        stalls: StallLog
    ) {
        self.loop = loop
        self.writer = writer
        self.appender = appender
        self.streams = streams
        self.stalls = stalls
    }

    var isEmpty: Bool { assignments.isEmpty }
    var hasQueued: Bool { !queued.isEmpty }

    subscript(key: TopicIDPartition) -> LeaderSession? { assignments[key] }

    func takeQueued() -> [LeaderSession] { queued.take() }

    func enqueue(_ session: LeaderSession) {
        if session.isQueued { return }
        session.isQueued = true
        queued.append(session)
    }

    func adopt(_ partition: Partition) {
        guard partition.fetcherLoop == loop.id, assignments[partition.key] == nil,
            let position = partition.position()
        else { return }
        add(
            partition, leaderEpoch: position.leaderEpoch,
            to: SessionKey(leader: position.leader, isCatchingUp: !isInSync(partition)))
    }

    func isFetching(from leader: BrokerID, catchesUp: Bool) -> Bool {
        sessions[SessionKey(leader: leader, isCatchingUp: catchesUp)].map { $0.isEstablished && !$0.isIdle }
            ?? false
    }

    /// Gives another loop all partitions, or half of the active ones. They stay unless that loop gets a connection
    /// to their leader, which may refuse new ones while the old ones work.
    /// - Returns: whether there were any.
    func move(all: Bool, to target: LoopID) -> Bool {
        // A leader's partitions stay together where possible, and share a stream.
        let ordered: [LeaderSession] = sessions.values.sorted {
            ($0.leader, $0.catchesUp ? 1 : 0) > ($1.leader, $1.catchesUp ? 1 : 0)
        }
        let movable: [[TopicIDPartition]] = ordered.map {
            $0.copies.filter { (all || $1.isActive) && isMovable($1) }.keys.sorted()
        }
        let total: Int = movable.reduce(0) { $0 + $1.count } / (all ? 1 : 2)
        var left: Int = total
        for (session, keys) in zip(ordered, movable) where left > 0 && !keys.isEmpty {
            let chosen: ArraySlice<TopicIDPartition> = keys.suffix(left)
            left -= chosen.count
            guard connecting.insert(ObjectIdentifier(session)).inserted else { continue }
            let callback = LoopCallback<Bool>(on: loop.id) { [unowned self] isConnected in
                connecting.remove(ObjectIdentifier(session))
                for key in chosen where isConnected { move(key, from: session, to: target) }
            }
            loop.post(
                Mail(
                    FollowerTask.connect(to: session.leader, catchesUp: session.catchesUp, callback),
                    to: target))
        }
        return total > 0
    }

    /// A replica with work in the background stays.
    private func isMovable(_ replica: LeaderSession.Copy) -> Bool {
        (!replica.isHeld || streams[replica.partition] != nil)
            && appender.queuedEnd(of: replica.partition) == nil
    }

    private func move(_ key: TopicIDPartition, from session: LeaderSession, to target: LoopID) {
        guard let replica = session.copies[key], isMovable(replica) else { return }
        remove(key)
        session.afterRequestsInFlight { [unowned self, partition = replica.partition] in
            guard assignments[key] == nil, partition.fetcherLoop == loop.id else { return }
            partition.fetcherLoop = target
            loop.post(Mail(FollowerTask.adopt(partition), to: target))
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

    func remove(_ key: TopicIDPartition) {
        guard let session = assignments.removeValue(forKey: key) else { return }
        if let partition = session.copies[key]?.partition { streams.remove(partition) }
        session.remove(key)
        stalls.clear(.partition(key))
        enqueue(session)
    }

    /// A replica that catches up does not fsync. It can join the ISR only once its log is durable.
    func promoteIfCaughtUp(_ key: TopicIDPartition, _ session: LeaderSession) {
        guard session.catchesUp, let replica = session.copies[key], replica.hasCaughtUp, !replica.isHeld
        else { return }
        remove(key)
        add(
            replica.partition, leaderEpoch: replica.leaderEpoch,
            to: SessionKey(leader: session.leader, isCatchingUp: false))
        writer.requestSync(of: replica.partition)
    }

    /// A replica can also fall behind without a restart, as during a network outage. Its metadata may then still list it in
    /// the ISR, but a high watermark beyond its log shows that no commit waits for it.
    func demoteIfBehind(_ key: TopicIDPartition, _ session: LeaderSession) -> Bool {
        guard let replica = session.copies[key], replica.laggingResponses >= Self.laggingResponsesMax
        else { return false }
        remove(key)
        add(
            replica.partition, leaderEpoch: replica.leaderEpoch,
            to: SessionKey(leader: session.leader, isCatchingUp: true))
        return true
    }

    func isInSync(_ partition: Partition) -> Bool {
        loop.topology.image.partitions[partition.key]?.isr.contains(loop.nodeID) ?? false
    }

    /// KIP-73.
    func isThrottled(_ partition: Partition) -> Bool {
        guard loop.broker.throttles.follower.isLimited, let topic = loop.topology.topic(id: partition.topicID)
        else { return false }
        return topic.config.throttledFollowers.contains(partition.id.partition, on: loop.nodeID)
            && !isInSync(partition)
    }
}
