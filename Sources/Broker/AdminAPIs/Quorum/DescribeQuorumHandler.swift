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
    let quorum: QuorumMember

    static func accesses(of request: DescribeQuorumRequest, version: Int16) -> [Access] {
        [Access(.describe, .cluster)]
    }

    func handle(_ request: DescribeQuorumRequest, _ reply: Reply<DescribeQuorumResponse>) {
        guard
            request.topics.allSatisfy({ $0.partitions.isEmpty || $0.topicName == TopicName.clusterMetadata }),
            request.topics.flatMap(\.partitions).map(\.partitionIndex) == [0]
        else { return reply.send(Self.unknownPartitions(in: request)) }
        quorum.ask(.describe) { [config = quorum.config] result in
            reply.send(Self.response(result, config, version: reply.version))
        }
    }

    private static func unknownPartitions(in request: DescribeQuorumRequest) -> DescribeQuorumResponse {
        var response = DescribeQuorumResponse()
        response.topics = request.topics.map { asked in
            var topic = DescribeQuorumResponse.TopicData()
            topic.topicName = asked.topicName
            topic.partitions = asked.partitions.map { partition in
                var result = DescribeQuorumResponse.PartitionData()
                (result.partitionIndex, result.errorCode) = (
                    partition.partitionIndex, ErrorCode.unknownTopicOrPartition.rawValue
                )
                return result
            }
            return topic
        }
        return response
    }

    private static func response(_ result: QuorumReply, _ config: BrokerConfig, version: Int16)
        -> DescribeQuorumResponse
    {
        var response = DescribeQuorumResponse()
        var partition = DescribeQuorumResponse.PartitionData()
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
        var topic = DescribeQuorumResponse.TopicData()
        (topic.topicName, topic.partitions) = (TopicName.clusterMetadata, [partition])
        response.topics = [topic]
        return response
    }

    private static func node(of voter: Voter, _ config: BrokerConfig) -> DescribeQuorumResponse.Node {
        var listener = DescribeQuorumResponse.Listener()
        (listener.name, listener.host, listener.port) = (
            config.quorum.endpoint?.listener ?? "CONTROLLER", voter.host, voter.port
        )
        // A single broker may have no controller listener, and then serves the controller's clients on its own.
        if voter.host.isEmpty, let own = config.endpoints.first {
            (listener.host, listener.port) = (own.host, UInt16(clamping: own.port))
        }
        var node = DescribeQuorumResponse.Node()
        (node.nodeId, node.listeners) = (voter.key.id.value, [listener])
        return node
    }

    private static func state(of replica: QuorumDescription.Replica, version: Int16)
        -> DescribeQuorumResponse.ReplicaState
    {
        var state = DescribeQuorumResponse.ReplicaState()
        (state.replicaId, state.logEndOffset) = (replica.key.id.value, replica.logEnd.value)
        if version >= 2 { state.replicaDirectoryId = replica.key.directory }
        (state.lastFetchTimestamp, state.lastCaughtUpTimestamp) = (
            replica.lastHeard.milliseconds, replica.lastCaughtUp.milliseconds
        )
        return state
    }
}

extension DescribeQuorumResponse: ErrorCodeResponse {}
