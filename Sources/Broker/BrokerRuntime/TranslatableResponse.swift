import Messages
import Wire

/// A response with error codes that `ErrorTranslation` has rules for.
protocol TranslatableResponse: Message {
    mutating func translateErrors(_ translation: ErrorTranslation)
}

protocol TopLevelErrorResponse: TranslatableResponse {
    var errorCode: Int16 { get set }
}

extension TopLevelErrorResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) { translation.apply(to: &errorCode) }
}

extension HeartbeatResponse: TopLevelErrorResponse {}
extension SyncGroupResponse: TopLevelErrorResponse {}
extension InitProducerIdResponse: TopLevelErrorResponse {}
extension AddOffsetsToTxnResponse: TopLevelErrorResponse {}
extension EndTxnResponse: TopLevelErrorResponse {}
extension ListTransactionsResponse: TopLevelErrorResponse {}
extension UnregisterBrokerResponse: TopLevelErrorResponse {}

extension DeleteTopicsResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        responses.updateEach { translation.apply(to: &$0.errorCode) }
    }
}

extension ListOffsetsResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        topics.updateEach { $0.partitions.updateEach { translation.apply(to: &$0.errorCode) } }
    }
}

extension MetadataResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        topics.updateEach { $0.partitions.updateEach { translation.apply(to: &$0.errorCode) } }
    }
}

extension TxnOffsetCommitResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        topics.updateEach { $0.partitions.updateEach { translation.apply(to: &$0.errorCode) } }
    }
}

extension AddPartitionsToTxnResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        resultsByTopicV3AndBelow.updateEach {
            $0.resultsByPartition.updateEach { translation.apply(to: &$0.partitionErrorCode) }
        }
    }
}

extension WriteTxnMarkersResponse: TranslatableResponse {
    mutating func translateErrors(_ translation: ErrorTranslation) {
        markers.updateEach {
            $0.topics.updateEach { $0.partitions.updateEach { translation.apply(to: &$0.errorCode) } }
        }
    }
}

extension Array {
    fileprivate mutating func updateEach(_ update: (inout Element) -> Void) {
        for index in indices { update(&self[index]) }
    }
}
