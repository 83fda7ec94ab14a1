import Client
import Messages
import Vocabulary

/// Reads a topic of a restore point that a restore needs besides its own, such as `_schemas` or `__consumer_offsets`.
struct PointLog {
    /// Whether the point lacks the newest records of this topic.
    let warnings: [String]
    private let topic: RestorePoints.Topic
    private let point: RestorePoints.Point
    private let points: RestorePoints

    /// Nil if the point has no records of the topic.
    init?(_ name: String, in point: RestorePoints.Point, _ points: RestorePoints) throws {
        let found: RestorePoints.Point
        do {
            found = try points.find(named: point.name, of: point.history, topic: name)
        } catch ClientError
            .broker(.resourceNotFound, _)
        {
            return nil
        }
        guard let topic = found.topics.first else { return nil }
        (self.topic, self.point, self.points, warnings) = (topic, point, points, found.warnings)
    }

    /// Visits the partitions in order. Open transactions count as aborted.
    /// - Parameter didSkip: receives what `isForced` has left out.
    func forEachChunk(isForced: Bool, didSkip: (String) throws -> Void, _ body: (FetchedChunk) throws -> Void)
        throws
    {
        for (index, stored) in topic.partitions.enumerated() where stored.remoteBytes > 0 {
            let place = TopicPartition(topic: topic.name, partition: Int32(index))
            var offset: Int64 = stored.startOffset
            while offset < stored.endOffset {
                let page = try points.read(point) {
                    ($0.topicId, $0.partition, $0.offset, $0.force) = (
                        topic.topicId, place.partition, offset, isForced
                    )
                }
                try page.damage.forEach(didSkip)
                let chunk = FetchedChunk(
                    place: place, response: page.records, from: Offset(offset), aborted: page.aborted)
                try body(chunk)
                let next: Int64 = page.records.isEmpty ? page.nextOffset : chunk.next.value
                offset = next > offset ? next : stored.endOffset
            }
        }
    }
}

extension ReadRestorePointResponse {
    var aborted: [FetchedPartition.Aborted] {
        abortedTransactions.map { .init(producerID: $0.producerId, firstOffset: Offset($0.firstOffset)) }
    }
}
