import Metadata
import RemoteLog
import Testing
import Vocabulary

struct PointRetentionTests {
    private static let (minute, day): (Int64, Int64) = (60_000, 86_400_000)
    private let topic = UUID128(high: 1, low: 2)

    private func point(_ id: Int64, at ms: Int64, topics: [TopicID: [Range<Offset>]] = [:])
        -> PointRetention.Summary
    {
        PointRetention.Summary(
            name: sortableText(id) + "-1", time: Timestamp(milliseconds: ms), topics: topics)
    }

    @Test func `without a retention only the newest and the last complete point stay`() {
        let points = (1...4).map { point($0, at: $0) }
        #expect(PointRetention(points, completeID: 4, retentionMs: 0, now: 2).kept.map(\.id) == [4])
        let partial = PointRetention(points, completeID: 2, retentionMs: 0, now: 9)
        #expect(partial.kept.map(\.id) == [2, 4] && partial.nextExpiry == nil)
    }

    @Test func `the points of a week are few, evenly thinned, and include a deleted topic's last`() {
        let (step, week) = (4 * Self.minute, 7 * Self.day)
        var kept: [PointRetention.Summary] = []
        let count = 10 * Self.day / step
        for id in 1...count {
            kept.append(point(id, at: id * step, topics: id <= 1501 ? [topic: [0..<Offset(id)]] : [:]))
            kept =
                PointRetention(
                    kept, completeID: id, retentionMs: week, now: Timestamp(milliseconds: id * step)
                ).kept
        }
        let ages = kept.map { count * step - $0.time.milliseconds }
        #expect(kept.count < 120 && kept.contains { $0.id == 1501 })
        #expect(ages[0] >= week && ages[1] < week)
        #expect(zip(ages, ages.dropFirst()).allSatisfy { $0 - $1 <= step + $0 / 8 })
    }

    @Test func `thinning spares a limited number of points whose records no other has`() {
        func kept(_ offsets: [Range<Offset>]) -> [Int64] {
            let points = zip(1..., offsets).map { point($0, at: $0, topics: [topic: [0..<0, $1]]) }
            return PointRetention(
                points, completeID: Int64(points.count), retentionMs: Self.day, now: 3_600_000
            ).kept.map(\.id)
        }
        #expect(kept([0..<10, 0..<20, 19..<30, 20..<40, 35..<50]) == [2, 4, 5])
        #expect(kept((0..<1000).map { Offset($0)..<Offset($0 + 1) }) == Array(744...1000))
    }

    @Test func `thinning spares the only point in which a transaction is committed`() {
        let open = PointRetention.Summary(
            name: sortableText(1) + "-1", time: 1, topics: [topic: [0..<100]],
            stableEnds: [TopicIDPartition(topic: topic, partition: 0): 0])
        let later = [
            point(2, at: 2, topics: [topic: [0..<101]]), point(3, at: 3, topics: [topic: [100..<102]]),
        ]
        let retention = PointRetention([open] + later, completeID: 1, retentionMs: Self.day, now: 3_600_000)
        #expect(retention.kept.map(\.id) == [1, 2, 3])
    }

    @Test func `beyond the limit the oldest points go, except for the last complete one`() {
        // Each is the last point of a topic, and takes 80 bytes.
        let points = (1...6).map { point($0, at: $0, topics: [UUID128(high: 1, low: UInt64($0)): [0..<1]]) }
        func retention(count: Int, bytes: Int) -> PointRetention {
            PointRetention(
                points, completeID: 2, retentionMs: Self.day,
                limit: PointRetention.Limit(pointCount: count, byteCount: bytes), now: 3_600_000)
        }
        #expect(retention(count: 6, bytes: 480).kept.count == 6)
        #expect(retention(count: 6, bytes: 480).limitedAt == nil)
        for limited in [retention(count: 3, bytes: 480), retention(count: 6, bytes: 240)] {
            #expect(limited.kept.map(\.id) == [2, 5, 6] && limited.limitedAt == 5)
        }
        #expect(retention(count: 0, bytes: 0).kept.map(\.id) == [2, 6])
    }

    @Test func `an idle cluster keeps the point before a deletion for the whole period`() {
        let points = [point(1, at: 0), point(2, at: 30 * Self.day)]
        let retention = PointRetention(
            points, completeID: 2, retentionMs: Self.day, now: Timestamp(milliseconds: 30 * Self.day + 1))
        #expect(retention.kept.count == 2 && retention.nextExpiry?.milliseconds == 31 * Self.day)
        #expect(
            PointRetention(
                points, completeID: 2, retentionMs: Self.day, now: Timestamp(milliseconds: 31 * Self.day)
            ).kept.map(\.id) == [2])
    }
}
