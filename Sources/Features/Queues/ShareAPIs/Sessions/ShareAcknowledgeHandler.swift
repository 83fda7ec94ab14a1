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
                    var node = ShareAcknowledgeResponse.NodeEndpoint()
                    (node.nodeId, node.host, node.port, node.rack) = ($0.id.value, $0.host, $0.port, $0.rack)
                    return node
                }
            }
            reply.send(response)
        }
    }

    private static func asFetch(_ request: ShareAcknowledgeRequest) -> ShareFetchRequest {
        var fetch = ShareFetchRequest()
        (fetch.groupId, fetch.memberId, fetch.maxBytes) = (request.groupId, request.memberId, 0)
        (fetch.shareSessionEpoch, fetch.isRenewAck) = (request.shareSessionEpoch, request.isRenewAck)
        fetch.topics = request.topics.map { acknowledged in
            var topic = ShareFetchRequest.FetchTopic()
            topic.topicId = acknowledged.topicId
            topic.partitions = acknowledged.partitions.map { part in
                var partition = ShareFetchRequest.FetchPartition()
                partition.partitionIndex = part.partitionIndex
                partition.acknowledgementBatches = part.acknowledgementBatches.map {
                    var batch = ShareFetchRequest.AcknowledgementBatch()
                    (batch.firstOffset, batch.lastOffset) = ($0.firstOffset, $0.lastOffset)
                    batch.acknowledgeTypes = $0.acknowledgeTypes
                    return batch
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
        var part = ShareAcknowledgeResponse.PartitionData()
        (part.partitionIndex, part.errorCode) = (key.partition, outcome.acknowledgeError?.code.rawValue ?? 0)
        part.errorMessage = outcome.acknowledgeError?.message
        (part.currentLeader.leaderId, part.currentLeader.leaderEpoch) = leaders.leader(
            of: key, after: outcome)
        if response.responses.last?.topicId != key.topic {
            var topic = ShareAcknowledgeResponse.ShareAcknowledgeTopicResponse()
            topic.topicId = key.topic
            response.responses.append(topic)
        }
        response.responses[response.responses.count - 1].partitions.append(part)
    }
}

extension ShareAcknowledgeResponse: ErrorCodeResponse {}
