import Messages
import Vocabulary

/// Paces the attempts to create one group's internal topics, and keeps the reason why the last one failed.
struct InternalTopicCreation {
    private static let timeoutMs: Int32 = 10_000
    private static let retryMs: Int64 = 2000
    /// The controller limits the size of one request.
    private static let partitionsPerAttempt: Int = 5000

    private(set) var failure: String?
    private var notBefore: Instant?

    /// Nil if no attempt is due, or the member may not create all the topics.
    mutating func begin(
        _ topics: [CreateTopicsRequest.CreatableTopic], at now: Instant, mayCreate: (String) -> Bool
    ) -> CreateTopicsRequest? {
        if topics.isEmpty { self = InternalTopicCreation() }
        guard !topics.isEmpty, now >= notBefore ?? now else { return nil }
        let denied = topics.map(\.name).filter { !mayCreate($0) }
        guard denied.isEmpty else {
            failure = "The application's principal needs CREATE on \(StreamsStatus.list(denied))."
            return nil
        }
        notBefore = now.adding(milliseconds: Int64(Self.timeoutMs) + Self.retryMs)
        var request = CreateTopicsRequest(timeoutMs: Self.timeoutMs)
        var partitions = 0
        for topic in topics {
            partitions += Int(topic.numPartitions)
            if partitions <= Self.partitionsPerAttempt || request.topics.isEmpty {
                request.topics.append(topic)
            }
        }
        return request
    }

    mutating func end(with response: CreateTopicsResponse, at now: Instant) {
        notBefore = now.adding(milliseconds: Self.retryMs)
        let failed = response.topics.first {
            $0.errorCode != 0 && $0.errorCode != ErrorCode.topicAlreadyExists.rawValue
        }
        failure = failed.map {
            let reason = $0.errorMessage ?? "error \($0.errorCode)"
            return "Creating \($0.name) failed: \(String(decoding: reason.utf8.prefix(500), as: UTF8.self))"
        }
    }
}
