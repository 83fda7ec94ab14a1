import Messages
import Vocabulary

/// What a ShareFetch or ShareAcknowledge response says, or why there is none.
struct ShareOutcome {
    /// Of the whole request.
    private(set) var error: ClientError?
    private(set) var acknowledgeErrors: [SharePartitionID: ClientError] = [:]
    private(set) var fetchErrors: [ClientError] = []
    private(set) var deliveries: [ShareDelivery] = []

    init(failure: ClientError) { error = failure }

    init(_ response: ShareAcknowledgeResponse) {
        error = Self.error(response.errorCode, response.errorMessage)
        for topic in response.responses {
            for part in topic.partitions {
                let partition = SharePartitionID(topic: topic.topicId, index: part.partitionIndex)
                acknowledgeErrors[partition] = Self.error(part.errorCode, part.errorMessage)
            }
        }
    }

    init(_ response: ShareFetchResponse, view: ClusterView) {
        error = Self.error(response.errorCode, response.errorMessage)
        for topic in response.responses {
            for part in topic.partitions {
                let partition = SharePartitionID(topic: topic.topicId, index: part.partitionIndex)
                acknowledgeErrors[partition] = Self.error(
                    part.acknowledgeErrorCode, part.acknowledgeErrorMessage)
                if let error = Self.error(part.errorCode, part.errorMessage) { fetchErrors.append(error) }
                let acquired = part.acquiredRecords.filter(Self.isValid).map {
                    ShareDelivery.Acquired(
                        offsets: $0.firstOffset...$0.lastOffset, deliveryCount: $0.deliveryCount)
                }
                guard let first = acquired.first else { continue }
                let chunk = FetchedChunk(
                    place: TopicPartition(
                        topic: view.name(of: topic.topicId) ?? "", partition: part.partitionIndex),
                    response: part.records ?? [], from: Offset(first.offsets.lowerBound))
                deliveries.append(
                    ShareDelivery(
                        partition: partition, acquired: acquired, chunk: chunk,
                        lockMs: Int64(response.acquisitionLockTimeoutMs)))
            }
        }
    }

    private static func isValid(_ range: ShareFetchResponse.AcquiredRecords) -> Bool {
        range.firstOffset >= 0 && range.firstOffset <= range.lastOffset && range.lastOffset < .max
            && range.lastOffset - range.firstOffset < Int32.max
    }

    private static func error(_ code: Int16, _ message: String?) -> ClientError? {
        code == 0 ? nil : .broker(.of(code), message)
    }
}
