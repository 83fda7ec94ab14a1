import Admin
import Messages
import Vocabulary

/// The lag of groups, in records and in the age of the next record.
struct GroupLags {
    struct Lag {
        let end: Int64
        let records: Int64
        let seconds: Double?
    }

    /// A request names a partition once, so groups at different offsets need several.
    private static let roundsMax: Int = 16

    private let starts: PartitionQueries.Offsets
    private var results: [TopicPartition: [Int64: ListOffsetsResponse.ListOffsetsPartitionResponse]] = [:]
    private let nowMs: Int64

    /// - Parameter positions: a nil offset stands for a group that has committed none.
    init(_ positions: [(place: TopicPartition, committed: Int64?)], _ queries: PartitionQueries) throws {
        starts = try queries.offsets(of: Array(Set(positions.map(\.place))), at: PartitionQueries.earliest)
        var wanted: [TopicPartition: Set<Int64>] = [:]
        for (place, committed) in positions where starts[place] != nil {
            wanted[place, default: []].insert(committed ?? 0)
        }
        // The groups that lag most come first.
        let sorted = wanted.mapValues { $0.sorted() }
        for round in 0..<Self.roundsMax {
            let offsets = sorted.compactMapValues { $0.dropFirst(round).first }
            for (place, result) in try queries.offsets(
                of: Array(offsets.keys), at: PartitionQueries.latest, timeOf: offsets)
            {
                if let offset = offsets[place] { results[place, default: [:]][offset] = result }
            }
        }
        nowMs = queries.call.now.milliseconds
    }

    /// Nil if the leader did not respond.
    func lag(in place: TopicPartition, committed: Int64?) -> Lag? {
        let own = results[place]?[committed ?? 0]
        guard let start = starts[place]?.offset, let end = (own ?? results[place]?.values.first)?.offset
        else { return nil }
        let records = OffsetOperations.lag(committed: committed, start: start, end: end)
        let age = own.flatMap { $0.timestamp < 0 ? nil : Double(max(0, nowMs - $0.timestamp)) / 1000 }
        return Lag(end: end, records: records, seconds: records == 0 ? 0 : age)
    }
}
