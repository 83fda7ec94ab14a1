import HashTreeCollections
import Messages
import Metadata
import Vocabulary

/// Reads or writes the guarded topic as one user, and reports every outcome to the checker.
final class GuardedTopicClient: ClientDriver {
    enum Role { case reader, writer, both }

    private struct Session {
        let server: HostID
        let id: Int32
        let nextEpoch: Int32
        /// The fetch offset that the broker knows.
        let offset: Int64
    }

    let pauseMs: Int
    private(set) var succeededAt: Instant = Instant(nanoseconds: 0)
    private unowned let cluster: Cluster
    private let checker: AccessChecker
    private let user: SimulatedUser
    private let role: Role
    private var session: Session?
    private var offset: Int64 = 0

    private var world: World { cluster.world }

    init(_ role: Role, as user: SimulatedUser, pauseMs: Int, cluster: Cluster, checker: AccessChecker) {
        (self.role, self.user, self.pauseMs) = (role, user, pauseMs)
        self.cluster = cluster
        self.checker = checker
    }

    func act(as client: KafkaClient) {
        guard let image = cluster.newestImage, let id = image.topicIDs[AccessChecker.topic],
            let leader = image.partition(id, 0)?.leader, leader != .none
        else { return }
        let server = client.way(to: .broker(Int(leader.value)))
        guard client.isConnected(to: server) else { return }
        if role == .writer || role == .both && world.workload.once(in: 2) {
            produce(to: id, client, at: server)
        } else {
            fetch(id, client, at: server)
        }
    }

    private func produce(to id: TopicID, _ client: KafkaClient, at server: HostID) {
        let (value, sentAt) = (checker.nextValue(for: user), world.now)
        let request = ProduceRequest(
            topic: AccessChecker.topic, id: id, batches: [(0, client.batch([Int(value)]).bytes)],
            timeoutMs: 1000)
        client.ask(request, version: world.workload.once(in: 2) ? 12 : 13, at: server) { [self] response in
            guard let error = response.responses.first?.partitionResponses.first?.errorCode else { return }
            checker.produced(value, by: user, at: server, sentAt: sentAt, error: error)
            if error == 0 { succeededAt = world.now }
        }
    }

    /// A long poll in a session, so that a revocation meets both.
    private func fetch(_ id: TopicID, _ client: KafkaClient, at server: HostID) {
        // A lost response ends the session.
        let current = session.take().flatMap { $0.server == server ? $0 : nil }
        var request = FetchRequest(
            TopicIDPartition(topic: id, partition: 0), from: offset, maxBytes: 1 << 16,
            maxWaitMs: Int32.random(in: 0...600, using: &world.workload))
        (request.sessionId, request.sessionEpoch) = (current?.id ?? 0, current?.nextEpoch ?? 0)
        if user == .stranger, world.workload.once(in: 2) {
            request.replicaId = Int32.random(in: 1...Int32(cluster.nodes.count), using: &world.workload)
        }
        if current?.offset == offset { request.topics = [] }
        let (sentAt, nextEpoch) = (world.now, request.sessionEpoch + 1)
        client.ask(request, version: 13, at: server) { [self] response in
            if response.errorCode == 0, response.sessionId != 0 {
                session = Session(
                    server: server, id: response.sessionId, nextEpoch: nextEpoch, offset: offset)
            }
            guard let result = response.responses.first?.partitions.first else { return }
            // Other checkers report corrupt records.
            let records =
                (try? StrictBatch.decodeAll(result.records ?? [], scratch: cluster.kafka.scratch))?.flatMap(
                    \.records) ?? []
            checker.fetched(
                records.map { Int64($0.record.id) }, by: user, at: server, sentAt: sentAt,
                error: result.errorCode)
            if let last = records.last { (offset, succeededAt) = (last.offset + 1, world.now) }
            if result.errorCode == ErrorCode.offsetOutOfRange.rawValue { offset = 0 }
            if result.errorCode == ErrorCode.unknownTopicId.rawValue { session = nil }
        }
    }
}
