import BrokerRuntime
import Consensus
import Messages
import Metadata
import Peers
import Quorum
import Requests
import Vocabulary

/// DescribeQuorum (55): the leader, the voters and their progress. Source: KIP-595, KIP-836, KIP-853.
struct DescribeQuorumHandler: AnyBrokerHandler {
    typealias Request = DescribeQuorumRequest

    let quorum: QuorumMember

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.describe, .cluster)] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard
            request.topics.allSatisfy({ $0.partitions.isEmpty || $0.topicName == TopicName.clusterMetadata }),
            request.topics.flatMap(\.partitions).map(\.partitionIndex) == [0]
        else { return reply.send(Self.unknownPartitions(in: request)) }
        quorum.ask(.describe) { [config = quorum.config] result in
            reply.send(Self.response(result, config, version: reply.version))
        }
    }

    private static func unknownPartitions(in request: Request) -> Response {
        var response = Response()
        response.topics = request.topics.map { asked in
            var topic = Response.TopicData(topicName: asked.topicName)
            topic.partitions = asked.partitions.map { partition in
                .init(
                    partitionIndex: partition.partitionIndex,
                    errorCode: ErrorCode.unknownTopicOrPartition.rawValue)
            }
            return topic
        }
        return response
    }

    private static func response(_ result: QuorumReply, _ config: BrokerConfig, version: Int16) -> Response {
        var response = Response()
        var partition = Response.PartitionData()
        switch result {
        case .described(let quorum):
            (partition.leaderId, partition.leaderEpoch) = (quorum.leader.value, quorum.term.value)
            partition.highWatermark = quorum.highWatermark.value
            partition.currentVoters = quorum.voters.map { state(of: $0, version: version) }
            partition.observers = quorum.observers.map { state(of: $0, version: version) }
            if version >= 2 { response.nodes = quorum.set.voters.map { node(of: $0, config) } }
        case .refused(let code, let message):
            (response.errorCode, response.errorMessage) = (code.rawValue, message)
            (partition.errorCode, partition.errorMessage) = (code.rawValue, message)
        case .done: invariantFailed("the DescribeQuorum result has no description")
        }
        response.topics = [.init(topicName: TopicName.clusterMetadata, partitions: [partition])]
        return response
    }

    private static func node(of voter: Voter, _ config: BrokerConfig) -> Response.Node {
        var listener = Response.Listener(
            name: config.quorum.endpoint?.listener ?? "CONTROLLER", host: voter.host, port: voter.port)
        // A single broker may have no controller listener, and then serves the controller's clients on its own.
        if voter.host.isEmpty, let own = config.endpoints.first {
            (listener.host, listener.port) = (own.host, UInt16(clamping: own.port))
        }
        return Response.Node(nodeId: voter.key.id.value, listeners: [listener])
    }

    private static func state(of replica: QuorumDescription.Replica, version: Int16)
        -> Response.ReplicaState
    {
        var state = Response.ReplicaState(replicaId: replica.key.id.value, logEndOffset: replica.logEnd.value)
        if version >= 2 { state.replicaDirectoryId = replica.key.directory }
        (state.lastFetchTimestamp, state.lastCaughtUpTimestamp) = (
            replica.lastHeard.milliseconds, replica.lastCaughtUp.milliseconds
        )
        return state
    }
}

extension DescribeQuorumResponse: ErrorCodeResponse {}
