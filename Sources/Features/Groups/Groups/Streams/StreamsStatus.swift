import Messages

/// A condition that a heartbeat response reports without failing.
struct StreamsStatus: Error {
    enum Code: Int8 {
        case staleTopology, missingSourceTopics, incorrectlyPartitionedTopics, missingInternalTopics
        case shutdownApplication, assignmentDelayed
    }

    let code: Code
    var detail: String

    init(_ code: Code, _ detail: String) { (self.code, self.detail) = (code, detail) }

    /// Without topic names, for the rebalance history, which needs no permission on topics.
    var summary: String {
        switch code {
        case .missingSourceTopics: "source topics are missing"
        case .incorrectlyPartitionedTopics: "topics have the wrong number of partitions"
        case .missingInternalTopics: "internal topics are missing"
        case .staleTopology, .shutdownApplication, .assignmentDelayed: detail
        }
    }

    var encoded: StreamsGroupHeartbeatResponse.Status {
        StreamsGroupHeartbeatResponse.Status(statusCode: code.rawValue, statusDetail: detail)
    }

    /// The first few items, for a message.
    static func list(_ items: [String]) -> String {
        items.prefix(5).joined(separator: ", ") + (items.count > 5 ? " and \(items.count - 5) more" : "")
    }
}
