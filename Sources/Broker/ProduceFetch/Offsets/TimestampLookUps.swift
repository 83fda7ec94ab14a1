import BrokerRuntime
import CommitLog
import Messages
import Vocabulary

/// Completes a ListOffsets response in the work pool. A lookup by timestamp reads and decompresses batches.
final class TimestampLookUps: Work, @unchecked Sendable {
    struct Item {
        /// The position of its result in the response.
        let topic: Int
        let partition: Int
        var lookUp: TimeLookUp
    }

    private(set) var response: ListOffsetsResponse
    private var items: [Item]
    private let version: Int16

    init(_ items: [Item], completing response: ListOffsetsResponse, version: Int16) {
        self.items = items
        self.response = response
        self.version = version
    }

    func step() -> Bool {
        let (topic, partition) = (items[items.count - 1].topic, items[items.count - 1].partition)
        var result = response.topics[topic].partitions[partition]
        do throws(LogError) {
            guard case .found(let found) = try items[items.count - 1].lookUp.step() else { return true }
            result.complete(with: found, version: version)
        } catch {
            // A log that was truncated meanwhile has another leader.
            result.errorCode = (error == .stale ? ErrorCode.notLeaderOrFollower : .kafkaStorageError).rawValue
        }
        response.topics[topic].partitions[partition] = result
        items.removeLast()
        return !items.isEmpty
    }
}

extension ListOffsetsResponse.ListOffsetsPartitionResponse {
    mutating func complete(with found: TimestampedOffset?, version: Int16) {
        if offset >= 0 {
            // The result already has the end offset. The maximum means that only transaction markers follow.
            timestamp = found?.timestamp.milliseconds ?? .max
        } else if let found {
            (offset, timestamp) = (found.offset.value, found.timestamp.milliseconds)
            if version >= 4 { leaderEpoch = found.leaderEpoch.value }
        }
    }
}
