import Client
import Messages
package import Vocabulary

/// The start and end offsets of partitions, for a check before a change. A partition whose leader does not respond
/// may hold any records.
package struct LogContents {
    private static let timeoutMs: Int64 = 3000

    private let operations: OffsetOperations
    private var starts: [TopicPartition: Int64] = [:]
    private var ends: [TopicPartition: Int64] = [:]

    package init(of places: [TopicPartition], _ connection: any AdminConnection) throws {
        operations = OffsetOperations(connection)
        starts = try offsets(of: places, at: ListOffsetsRequest.earliest)
        ends = try offsets(of: Array(starts.keys), at: ListOffsetsRequest.latest)
    }

    package func mayHaveRecords(in places: [TopicPartition]) -> Bool { count(in: places, before: ends) != 0 }

    /// The offset of each partition's first record of that time or later, or else its end.
    package func firstOffsets(of places: [TopicPartition], since timeMs: Int64) throws -> [TopicPartition:
        Int64]
    {
        var found: [TopicPartition: Int64] = try offsets(
            of: places.filter { ends[$0] != nil }, at: max(0, timeMs))
        for (place, offset) in found where offset < 0 { found[place] = ends[place] }
        return found
    }

    /// An upper limit, because transaction markers and compacted records have offsets too. Nil if it is unknown.
    func count(in places: [TopicPartition], before limits: [TopicPartition: Int64]) -> Int64? {
        var total: Int64 = 0
        for place in places {
            guard let start = starts[place], let limit = limits[place] else { return nil }
            total &+= max(0, limit - start)
        }
        return total
    }

    private func offsets(of places: [TopicPartition], at timestamp: Int64) throws -> [TopicPartition: Int64] {
        if places.isEmpty { return [:] }
        return try operations.list(places, at: timestamp, retries: true, withinMs: Self.timeoutMs)
            .compactMapValues { try? $0.get().offset }
    }
}
