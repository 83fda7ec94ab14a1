import Consensus
import Loops
import Messages
import Metadata
import Vocabulary

/// DescribeQuorum (55): who votes, who leads, how far each replica is. Source: KIP-595, KIP-836 (times), KIP-853 (directories).
extension QuorumMember {
    @_optimize(none)
    func describeQuorum(_ message: DescribeQuorumRequest, _ request: ControlRequest) {
        let asked = message.topics.flatMap { topic in topic.partitions.map { (topic.topicName, $0.partitionIndex) } }
        guard asked.count == 1, asked[0] == (TopicName.clusterMetadata, 0) else {
            var response = DescribeQuorumResponse()
            response.topics = message.topics.map { topic in
                var answer = DescribeQuorumResponse.TopicData()
                answer.topicName = topic.topicName
                answer.partitions = topic.partitions.map { partition in
                    var data = DescribeQuorumResponse.PartitionData()
                    data.partitionIndex = partition.partitionIndex
                    data.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                    return data
                }
                return answer
            }
            return reply(request.ticket, response)
        }
        questions.ask(.quorum(.describe), for: .kafka(request))
    }
}

extension DescribeQuorumResponse {
    /// - Parameters:
    ///   - clients: where this broker's clients reach it. A cluster of one may have no listener for controllers:
    ///     there they are the controller's clients, too.
    @_optimize(none)
    init(_ reply: QuorumReply, version: Int16, listener: String, clients: BrokerConfig.Endpoint?) {
        self.init()
        var data = PartitionData()
        data.partitionIndex = 0
        switch reply {
        case .described(let quorum):
            data.leaderId = quorum.leader.value
            data.leaderEpoch = quorum.term.value
            data.highWatermark = quorum.highWatermark.value
            data.currentVoters = quorum.voters.map { Self.state($0, version: version) }
            data.observers = quorum.observers.map { Self.state($0, version: version) }
            if version < 2 { break }
            nodes = quorum.set.voters.map { voter in
                var place = Listener()
                place.name = listener
                place.host = voter.host
                place.port = voter.port
                if voter.host.isEmpty, let clients {
                    place.host = clients.host
                    place.port = UInt16(clamping: clients.port)
                }
                var node = Node()
                node.nodeId = voter.key.id.value
                node.listeners = [place]
                return node
            }
        case .refused(let code, let message):
            errorCode = code.rawValue
            errorMessage = message
            data.errorCode = code.rawValue
            data.errorMessage = message
        case .done: invariantFailed("the DescribeQuorum result has no description")
        }
        var topic = TopicData()
        topic.topicName = TopicName.clusterMetadata
        topic.partitions = [data]
        topics = [topic]
    }

    private static func state(_ replica: QuorumDescription.Replica, version: Int16) -> ReplicaState {
        var state = ReplicaState()
        state.replicaId = replica.key.id.value
        if version >= 2 { state.replicaDirectoryId = replica.key.directory }
        state.logEndOffset = replica.logEnd.value
        state.lastFetchTimestamp = replica.lastHeard.milliseconds
        state.lastCaughtUpTimestamp = replica.lastCaughtUp.milliseconds
        return state
    }
}
