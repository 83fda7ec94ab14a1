import HashTreeCollections
package import Metadata
package import Vocabulary

/// Decides which restore points stay.
package struct PointRetention {
    /// What a collection needs to know of every point.
    package struct Summary: Sendable {
        package let name: String
        package let time: Timestamp
        /// Those with records.
        let topics: Set<TopicID>
        /// The manifests of the partitions that are behind. They can be older than those of an earlier point.
        package let carried: [TopicIDPartition: RemoteLogState.Manifest]

        package var id: Int64 { BucketLayout.offset(in: name) ?? 0 }

        package init(
            name: String, time: Timestamp, topics: Set<TopicID> = [],
            carried: [TopicIDPartition: RemoteLogState.Manifest] = [:]
        ) {
            (self.name, self.time, self.topics, self.carried) = (name, time, topics, carried)
        }

        package init(name: String, _ point: RestorePoint, _ logs: RemoteImage) {
            var carried: [TopicIDPartition: RemoteLogState.Manifest] = [:]
            for key in point.behind.keys { carried[key] = logs[key]?.manifest }
            self.init(
                name: name, time: point.time, topics: Set(logs.uploadedPartitions.map(\.topic)),
                carried: carried)
        }
    }

    /// Two neighbouring points are at most about this fraction of their age apart.
    private static let spacing: Int64 = 8

    /// Oldest first.
    package private(set) var kept: [Summary] = []
    /// When the oldest of them can go, if time alone decides that.
    package private(set) var nextExpiry: Timestamp?

    /// - Parameter points: oldest first. The last stays, and so does the one with `completeID`.
    package init(_ points: [Summary], completeID: Int64, retentionMs: Int64, now: Timestamp) {
        let cutoff = now.milliseconds - retentionMs
        for (point, next) in zip(points, points.dropFirst()) {
            // A point is the state until the next one.
            let isNeeded =
                retentionMs > 0 && next.time.milliseconds > cutoff
                && !Self.isThinned(point, before: next, now: now)
            if isNeeded || point.id == completeID { kept.append(point) }
        }
        kept += points.suffix(1)
        if kept.count > 1, kept[0].id != completeID {
            nextExpiry = Timestamp(milliseconds: kept[1].time.milliseconds + retentionMs)
        }
    }

    /// The last point of each window stays. Windows double with age and are aligned, so a later decision never needs
    /// a point that an earlier one has dropped. The last point of a topic stays too.
    private static func isThinned(_ point: Summary, before next: Summary, now: Timestamp) -> Bool {
        let width = max(1, (now.milliseconds - point.time.milliseconds) / spacing)
        let shift = Int64.bitWidth - 1 - width.leadingZeroBitCount
        return point.time.milliseconds >> shift == next.time.milliseconds >> shift
            && point.topics.isSubset(of: next.topics)
    }
}
