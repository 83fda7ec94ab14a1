import HashTreeCollections
package import Metadata
package import Vocabulary

/// Decides which restore points stay.
package struct PointRetention {
    /// What a collection needs to know of every point.
    package struct Summary: Sendable {
        package let name: String
        package let time: Timestamp
        /// The offsets of each topic with records, by partition.
        let topics: [TopicID: [Range<Offset>]]
        /// Where the first open transaction of a partition begins. A restore aborts it.
        private let stableEnds: [TopicIDPartition: Offset]
        /// The manifests of the partitions that are behind. They can be older than those of an earlier point.
        package let carried: [TopicIDPartition: RemoteLogState.Manifest]
        package private(set) var packs: PackUse = PackUse()

        package var id: Int64 { BucketLayout.offset(in: name) ?? 0 }

        /// An estimate of its memory.
        var byteCount: Int {
            topics.values.reduce(0) { $0 + 64 + 16 * $1.count } + 64 * stableEnds.count + 256 * carried.count
        }

        package init(
            name: String, time: Timestamp, topics: [TopicID: [Range<Offset>]] = [:],
            carried: [TopicIDPartition: RemoteLogState.Manifest] = [:],
            stableEnds: [TopicIDPartition: Offset] = [:]
        ) {
            self.stableEnds = stableEnds
            (self.name, self.time, self.topics, self.carried) = (name, time, topics, carried)
        }

        package init(name: String, _ point: RestorePoint, _ logs: RemoteImage) {
            var carried: [TopicIDPartition: RemoteLogState.Manifest] = [:]
            for key in point.behind.keys { carried[key] = logs[key]?.manifest }
            var topics: [TopicID: [Range<Offset>]] = [:]
            var stableEnds: [TopicIDPartition: Offset] = [:]
            for key in logs.uploadedPartitions.sorted() {
                guard let log = logs[key], let end = log.manifest?.end else { continue }
                if log.manifest?.openTransactions != 0 { stableEnds[key] = log.manifest?.stableEnd }
                let skipped = Int(key.partition) - topics[key.topic, default: []].count
                topics[key.topic, default: []] += repeatElement(0..<0, count: skipped) + [log.start..<end]
            }
            self.init(name: name, time: point.time, topics: topics, carried: carried, stableEnds: stableEnds)
            packs = PackUse(logs)
        }

        /// Whether it has records that were committed after one point, and deleted before the other.
        func hasRecords(after earlier: Summary?, before later: Summary) -> Bool {
            topics.contains { topic, partitions in
                let (old, new) = (earlier?.topics[topic] ?? [], later.topics[topic] ?? [])
                return partitions.enumerated().contains { index, offsets in
                    let key = TopicIDPartition(topic: topic, partition: Int32(index))
                    let start = earlier?.stableEnds[key] ?? (index < old.count ? old[index].upperBound : 0)
                    let end =
                        index < new.count && !new[index].isEmpty ? new[index].lowerBound : offsets.upperBound
                    return max(start, offsets.lowerBound) < min(end, offsets.upperBound)
                }
            }
        }
    }

    /// The last point of every deleted topic stays, so thinning alone does not limit the points.
    package struct Limit: Sendable {
        /// The count is above that of all points in a week, at the default interval.
        package static let standard: Limit = Limit(pointCount: 3000, byteCount: 256 << 20)

        let pointCount: Int
        /// Of their summaries.
        let byteCount: Int

        package init(pointCount: Int, byteCount: Int) {
            self.pointCount = pointCount
            self.byteCount = byteCount
        }
    }

    /// Two neighbouring points are at most about this fraction of their age apart.
    private static let spacing: Int64 = 8
    /// How many more points stay for records that no other has. A topic that is trimmed all the time would keep all.
    private static let sparedMax: Int = 256

    /// Oldest first.
    package private(set) var kept: [Summary] = []
    /// When the oldest of them can go, if time alone decides that.
    package private(set) var nextExpiry: Timestamp?
    /// If the limit has cost points: the time of the oldest point after them.
    package private(set) var limitedAt: Timestamp?

    /// - Parameter points: oldest first. The last stays, and so does the one with `completeID`.
    package init(
        _ points: [Summary], completeID: Int64, retentionMs: Int64, limit: Limit? = nil, now: Timestamp,
        history: ClockHistory = .steady
    ) {
        func time(for point: Summary) -> Timestamp {
            history.deletionTime(for: point.time.milliseconds, at: now)
        }
        var spared: [Int] = []
        for (point, next) in zip(points, points.dropFirst()) {
            // A point is the state until the next one.
            let isRetained =
                retentionMs > 0 && next.time.milliseconds > time(for: next).milliseconds - retentionMs
            if point.id == completeID
                || isRetained && !Self.isThinned(point, before: next, now: time(for: point))
            {
                kept.append(point)
            } else if isRetained, point.hasRecords(after: kept.last, before: next) {
                spared.append(kept.count)
                kept.append(point)
            }
        }
        for index in spared.dropLast(Self.sparedMax).reversed() { kept.remove(at: index) }
        kept += points.suffix(1)
        if let limit { dropOldest(beyond: limit, completeID: completeID) }
        if kept.count > 1, kept[0].id != completeID {
            let lagMs: Int64 = now.milliseconds - time(for: kept[1]).milliseconds
            nextExpiry = Timestamp(milliseconds: kept[1].time.milliseconds + retentionMs + lagMs)
        }
    }

    private mutating func dropOldest(beyond limit: Limit, completeID: Int64) {
        var byteCount: Int = kept.reduce(0) { $0 + $1.byteCount }
        while kept.count > limit.pointCount || byteCount > limit.byteCount,
            let index = kept.dropLast().firstIndex(where: { $0.id != completeID })
        {
            byteCount -= kept.remove(at: index).byteCount
            limitedAt = kept[index].time
        }
    }

    /// The last point of each window stays. Windows double with age and are aligned, so a later decision never needs
    /// a point that an earlier one has dropped. The last point of a topic stays too.
    private static func isThinned(_ point: Summary, before next: Summary, now: Timestamp) -> Bool {
        let width = max(1, (now.milliseconds - point.time.milliseconds) / spacing)
        let shift = Int64.bitWidth - 1 - width.leadingZeroBitCount
        return point.time.milliseconds >> shift == next.time.milliseconds >> shift
            && point.topics.keys.allSatisfy { next.topics[$0] != nil }
    }
}
