package import Client
import Messages
package import Vocabulary

/// Reads partitions at given offsets with one Fetch, without a fetch session or a group.
package struct FetchOperations {
    package struct Fetched {
        package var chunks: [TopicPartition: FetchedChunk] = [:]
        package var errors: [TopicPartition: ErrorCode] = [:]
        /// The chunks may then be empty, although the partitions have records.
        package var isThrottled: Bool = false
    }

    package var readsCommitted: Bool = false
    package var waitMs: Int32 = 0
    /// Set it to fail for a topic that was re-created. That needs Kafka 3.1.
    package var topicID: TopicID?
    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    /// - Parameters:
    ///   - positions: of one topic. Only the first is sure to get a batch that exceeds the limits.
    ///   - ends: records from these offsets on are left out.
    package func fetch(
        _ positions: [(place: TopicPartition, offset: Int64)], before ends: [TopicPartition: Int64] = [:],
        bytesMax: Int, from target: Cluster.Target
    ) throws -> Fetched {
        guard let topic = positions.first?.place.topic else { return Fetched() }
        var request = FetchRequest(
            maxWaitMs: waitMs, minBytes: 1, maxBytes: Int32(clamping: bytesMax),
            isolationLevel: readsCommitted ? 1 : 0,
            sessionEpoch: -1)
        for (place, offset) in positions {
            request.add(
                place, of: topicID ?? .zero, from: offset,
                bytesMax: Int32(min(1 << 20, bytesMax / positions.count)))
        }
        let call = MessageCall(
            request, versionMin: topicID == nil ? 0 : 13, versionMax: topicID == nil ? 12 : 13)
        let response: FetchResponse = try connection.exchange([(call, target)], withinMs: nil)[0].get()
        try ClientError.check(response.errorCode)
        let offsets: [TopicPartition: Int64] = Dictionary(positions.map { ($0.place, $0.offset) }) { $1 }
        var fetched = Fetched(isThrottled: response.throttleTimeMs > 0)
        for part in response.responses.flatMap(\.partitions) {
            let place = TopicPartition(topic: topic, partition: part.partitionIndex)
            guard part.errorCode == 0, let from = offsets[place] else {
                fetched.errors[place] = .of(part.errorCode)
                continue
            }
            fetched.chunks[place] = FetchedChunk(
                place: place, response: part.records ?? [], from: Offset(from),
                before: ends[place].map { Offset($0) },
                highWatermark: Offset(readsCommitted ? part.lastStableOffset : part.highWatermark),
                aborted: part.aborted)
        }
        return fetched
    }
}
