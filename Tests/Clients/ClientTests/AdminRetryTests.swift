import Admin
import Client
import Messages
import Testing
import Vocabulary
import Wire

/// Plays back responses and errors, and repeats the last. A timeout stands for a request that was sent.
private final class ScriptedConnection: AdminConnection {
    var coordinators: [AdminRoute: BrokerID]? = [:]
    var currentTime = Instant(nanoseconds: 0)
    var lostRequestCount = 0
    var targets: [Cluster.Target] = []
    let retryMs: Int64 = 1000
    let runningBrokers: [BrokerID] = [1, 2]
    private var script: [Any]

    init(_ script: Any...) { self.script = script }

    func leader(of place: TopicPartition) -> BrokerID { 1 }
    func prepareRetry() { currentTime = currentTime.adding(milliseconds: 100) }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) -> [Result<Request.Response, ClientError>] {
        calls.map { _, target in
            targets.append(target)
            let next = script.count > 1 ? script.removeFirst() : script[0]
            if next as? ClientError == .timedOut { lostRequestCount += 1 }
            return (next as? Request.Response).map { .success($0) }
                ?? .failure(next as? ClientError ?? .malformed("\(next)"))
        }
    }
}

struct AdminRetryTests {
    @Test(arguments: [(ClientError.timedOut, ErrorCode.none), (.unreachable("refused"), .topicAlreadyExists)])
    func `a repeated creation succeeds only if the first request was sent`(
        failure: ClientError, result: ErrorCode
    ) throws {
        var (response, topic) = (CreateTopicsResponse(), CreateTopicsResponse.CreatableTopicResult())
        topic.errorCode = ErrorCode.topicAlreadyExists.rawValue
        response.topics = [topic]
        #expect(
            try ScriptedConnection(failure, response).call(CreateTopicsRequest()).topics[0].errorCode
                == result.rawValue)
    }

    @Test(arguments: [(false, Int64(100)), (true, 2100)])
    func `a voter counts for can-stop only once it has responded again`(isDead: Bool, decidedAtMs: Int64)
        throws
    {
        let connection = ScriptedConnection()
        let quorum = try StopCheck.confirmedQuorum(through: connection) {
            let now = connection.currentTime.milliseconds(since: Instant(nanoseconds: 0))
            var quorum = DescribeQuorumResponse.PartitionData()
            quorum.currentVoters = [(Int32(1), now), (2, isDead ? 0 : now)].map { id, heard in
                var voter = DescribeQuorumResponse.ReplicaState(replicaId: id, logEndOffset: 0)
                voter.lastFetchTimestamp = heard
                return voter
            }
            return quorum
        }
        #expect(quorum?.currentVoters[0].lastFetchTimestamp == decidedAtMs)
    }

    @Test func `a request follows its coordinator`() throws {
        var (first, second, moved) = (
            FindCoordinatorResponse(), FindCoordinatorResponse(), HeartbeatResponse()
        )
        (first.nodeId, second.nodeId, moved.errorCode) = (1, 2, ErrorCode.notCoordinator.rawValue)
        let connection = ScriptedConnection(first, moved, second, HeartbeatResponse())
        for _ in 0..<2 { #expect(try connection.call(HeartbeatRequest(), to: .group("g")).errorCode == 0) }
        #expect(connection.targets == [.any, .broker(1), .any, .broker(2), .broker(2)])
    }

    @Test func `of parallel calls only the failed ones are repeated`() throws {
        let connection = ScriptedConnection(ListGroupsResponse(), ClientError.timedOut, ListGroupsResponse())
        #expect(try connection.callAll(ListGroupsRequest()).map(\.broker) == [1, 2])
        #expect(connection.targets == [.broker(1), .broker(2), .broker(2)])
    }

    @Test(arguments: [(BrokerID(1), 11), (3, 1)])
    func `retries end with their time, or when the broker has left`(broker: BrokerID, attempts: Int) {
        let connection = ScriptedConnection(ClientError.timedOut)
        #expect(throws: ClientError.timedOut) {
            try connection.call(ListGroupsRequest(), to: .broker(broker))
        }
        #expect(connection.targets.count == attempts)
    }
}
