import BrokerRuntime
import Messages
import Metadata
import Requests
import Shares
import Vocabulary

/// ShareAcknowledge (79): a ShareFetch that acquires nothing. Source: KIP-932, KIP-1222.
struct ShareAcknowledgeHandler: AnyBrokerHandler {
    let requests: ShareRequests

    /// `ShareRequests` checks each topic.
    static func accesses(of request: ShareAcknowledgeRequest, version: Int16) -> [Access] {
        [Access(.read, group: request.groupId ?? "")]
    }

    func handle(_ request: ShareAcknowledgeRequest, _ reply: Reply<ShareAcknowledgeResponse>) {
        requests.execute(Self.asFetch(request), isFetch: false, reply.context) {
            [requests, group = request.groupId] result in
            var response = ShareAcknowledgeResponse()
            switch result {
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            case .success(let outcome):
                response.acquisitionLockTimeoutMs = requests.lockMs(of: group)
                var leaders = CurrentLeaders(loop: requests.loop, context: reply.context)
                for key in outcome.keys.sorted() { Self.add(outcome[key]!, of: key, to: &response, &leaders) }
                response.nodeEndpoints = leaders.nodes.map {
                    .init(nodeId: $0.id.value, host: $0.host, port: $0.port, rack: $0.rack)
                }
            }
            reply.send(response)
        }
    }

    private static func asFetch(_ request: ShareAcknowledgeRequest) -> ShareFetchRequest {
        var fetch = ShareFetchRequest(
            groupId: request.groupId, memberId: request.memberId,
            shareSessionEpoch: request.shareSessionEpoch, maxBytes: 0, isRenewAck: request.isRenewAck)
        fetch.topics = request.topics.map { acknowledged in
            var topic = ShareFetchRequest.FetchTopic(topicId: acknowledged.topicId)
            topic.partitions = acknowledged.partitions.map { part in
                var partition = ShareFetchRequest.FetchPartition(partitionIndex: part.partitionIndex)
                partition.acknowledgementBatches = part.acknowledgementBatches.map {
                    .init(
                        firstOffset: $0.firstOffset, lastOffset: $0.lastOffset,
                        acknowledgeTypes: $0.acknowledgeTypes)
                }
                return partition
            }
            return topic
        }
        return fetch
    }

    private static func add(
        _ outcome: PartitionOutcome, of key: TopicIDPartition, to response: inout ShareAcknowledgeResponse,
        _ leaders: inout CurrentLeaders
    ) {
        var part = ShareAcknowledgeResponse.PartitionData(
            partitionIndex: key.partition, errorCode: outcome.acknowledgeError?.code.rawValue ?? 0,
            errorMessage: outcome.acknowledgeError?.message)
        (part.currentLeader.leaderId, part.currentLeader.leaderEpoch) = leaders.leader(
            of: key, after: outcome)
        if response.responses.last?.topicId != key.topic {
            response.responses.append(.init(topicId: key.topic))
        }
        response.responses[response.responses.count - 1].partitions.append(part)
    }
}

extension ShareAcknowledgeResponse: ErrorCodeResponse {}
