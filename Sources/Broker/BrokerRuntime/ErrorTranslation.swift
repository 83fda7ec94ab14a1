package import Messages
package import Vocabulary

/// Replaces error codes that a client cannot handle in one version of one API.
///
/// Handlers report the actual condition, and the reply path translates it. That includes the codes that another
/// broker returned for a forwarded request.
package struct ErrorTranslation: Sendable {
    struct Rule {
        let api: ApiKey
        let code: ErrorCode
        let replacement: ErrorCode
        /// The first version that receives `code` unchanged.
        let firstVersion: Int16

        init(_ api: ApiKey, _ code: ErrorCode, as replacement: ErrorCode, before firstVersion: Int16 = .max) {
            (self.api, self.code, self.replacement, self.firstVersion) = (
                api, code, replacement, firstVersion
            )
        }
    }

    /// The response of each API here conforms to `TranslatableResponse`, except for Produce and Fetch, whose
    /// writers call `translate`.
    static let rules: [Rule] = [
        // Codes that a later version introduced.
        Rule(.produce, .kafkaStorageError, as: .notLeaderOrFollower, before: 4),
        Rule(.fetch, .kafkaStorageError, as: .notLeaderOrFollower, before: 6),
        Rule(.listOffsets, .offsetNotAvailable, as: .leaderNotAvailable, before: 5),
        Rule(.metadata, .listenerNotFound, as: .leaderNotAvailable, before: 6),
        Rule(.deleteTopics, .topicDeletionDisabled, as: .invalidRequest, before: 3),
        // KIP-588.
        Rule(.initProducerId, .producerFenced, as: .invalidProducerEpoch, before: 4),
        Rule(.addPartitionsToTxn, .producerFenced, as: .invalidProducerEpoch, before: 2),
        Rule(.addOffsetsToTxn, .producerFenced, as: .invalidProducerEpoch, before: 2),
        Rule(.endTxn, .producerFenced, as: .invalidProducerEpoch, before: 2),
        // KIP-890.
        Rule(.produce, .transactionAbortable, as: .invalidTxnState, before: 11),
        Rule(.txnOffsetCommit, .transactionAbortable, as: .invalidTxnState, before: 4),

        // Temporary conditions whose own code is fatal to the Java client in this API.
        Rule(.heartbeat, .coordinatorLoadInProgress, as: .none),
        Rule(.syncGroup, .coordinatorLoadInProgress, as: .rebalanceInProgress),
        Rule(.writeTxnMarkers, .coordinatorLoadInProgress, as: .notLeaderOrFollower),
        Rule(.listTransactions, .coordinatorNotAvailable, as: .coordinatorLoadInProgress),
        Rule(.unregisterBroker, .notController, as: .requestTimedOut),
        // KAFKA-7296.
        Rule(.txnOffsetCommit, .coordinatorLoadInProgress, as: .coordinatorNotAvailable, before: 2),
    ]

    private let apiKey: Int16
    private let version: Int16

    init(apiKey: Int16, version: Int16) {
        self.apiKey = apiKey
        self.version = version
    }

    package init(_ api: ApiKey, version: Int16) { self.init(apiKey: api.rawValue, version: version) }

    package func translate(_ code: ErrorCode) -> ErrorCode {
        if code == .none { return code }
        return Self.rules.first { $0.code == code && applies($0) }?.replacement ?? code
    }

    func apply(to field: inout Int16) {
        if field != 0, let code = ErrorCode(rawValue: field) { field = translate(code).rawValue }
    }

    private func applies(_ rule: Rule) -> Bool { rule.api.rawValue == apiKey && version < rule.firstVersion }
}
