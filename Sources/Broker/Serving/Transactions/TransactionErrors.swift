import Messages
import Transactions
import Vocabulary
import Wire

/// How a refusal looks in each answer about transactions.
enum TransactionErrors {
    /// - Returns: nil: the request is about something else.
    @_optimize(none)
    static func answer(to message: any Message, _ error: ErrorCode, version: Int16) -> (any Message)? {
        switch message {
        case is InitProducerIdRequest: return InitProducerIdResponse(error)
        case is EndTxnRequest: return EndTxnResponse(error)
        case is AddOffsetsToTxnRequest:
            var answer = AddOffsetsToTxnResponse()
            answer.errorCode = error.rawValue
            return answer
        case let message as AddPartitionsToTxnRequest:
            if version < 4 { return byTopic(Addition(message).answer(error)) }
            var answer = AddPartitionsToTxnResponse()
            answer.resultsByTransaction = message.transactions.flatMap { Addition($0, version: version).answer(error).resultsByTransaction }
            return answer
        case let message as TxnOffsetCommitRequest:
            var answer = TxnOffsetCommitResponse()
            answer.topics = message.topics.map { asked in
                var topic = TxnOffsetCommitResponse.TxnOffsetCommitResponseTopic()
                (topic.name, topic.topicId) = (asked.name, asked.topicId)
                topic.partitions = asked.partitions.map { part in
                    var one = TxnOffsetCommitResponse.TxnOffsetCommitResponsePartition()
                    (one.partitionIndex, one.errorCode) = (part.partitionIndex, error.rawValue)
                    return one
                }
                return topic
            }
            return answer
        case let message as WriteTxnMarkersRequest:
            var answer = WriteTxnMarkersResponse()
            answer.markers = message.markers.map { asked in
                var marker = WriteTxnMarkersResponse.WritableTxnMarkerResult()
                marker.producerId = asked.producerId
                marker.topics = asked.topics.map { asked in
                    var topic = WriteTxnMarkersResponse.WritableTxnMarkerTopicResult()
                    topic.name = asked.name
                    topic.partitions = asked.partitionIndexes.map { index in
                        var one = WriteTxnMarkersResponse.WritableTxnMarkerPartitionResult()
                        (one.partitionIndex, one.errorCode) = (index, error.rawValue)
                        return one
                    }
                    return topic
                }
                return marker
            }
            return answer
        case let message as DescribeTransactionsRequest:
            var answer = DescribeTransactionsResponse()
            answer.transactionStates = message.transactionalIds.map { .init($0, error) }
            return answer
        case is ListTransactionsRequest:
            var answer = ListTransactionsResponse()
            answer.errorCode = error.rawValue
            return answer
        default: return nil
        }
    }

    /// As clients get it, who ask for one transaction at a time.
    static func byTopic(_ answer: AddPartitionsToTxnResponse) -> AddPartitionsToTxnResponse {
        var old = AddPartitionsToTxnResponse()
        old.resultsByTopicV3AndBelow = answer.resultsByTransaction[0].topicResults
        return old
    }

    /// To a producer or consumer, who does not know that a coordinator was asked: what passes must look like it.
    static func told(_ error: ErrorCode, passing: ErrorCode) -> ErrorCode {
        switch error {
        case .concurrentTransactions, .networkException, .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator: passing
        // The partition is here: its coordinator has not heard of it yet.
        case .unknownTopicOrPartition, .operationNotAttempted: passing
        // A coordinator of an earlier release is out of memory.
        case .policyViolation: passing
        case .producerFenced: .invalidProducerEpoch
        default: error
        }
    }
}

extension Addition {
    /// Of a client of the first generation.
    init(_ message: AddPartitionsToTxnRequest) {
        self.init(
            id: message.v3AndBelowTransactionalId, producerID: message.v3AndBelowProducerId, epoch: message.v3AndBelowProducerEpoch,
            topics: message.v3AndBelowTopics)
    }
}
