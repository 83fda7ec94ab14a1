import Admin
import Client
import Messages
import MirrorCopy
import Vocabulary

/// Finds the copies that start later than their source, as after a trim or a restore of the target. A copy only appends,
/// so it cannot repair them.
struct TargetStartCheck {
    private let source: MirrorCluster
    private let target: MirrorCluster

    init(_ link: MirrorLink) {
        (source, target) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target)
        )
    }

    /// Records beyond the retention time or size do not count, because each cluster deletes them at its own segment boundaries.
    func lackingRecords(
        of topics: [MirrorInventory.Topic], source atSource: [TopicPartition: Int64],
        target atTarget: [TopicPartition: Int64]
    ) throws -> Set<TopicPartition> {
        var found: Set<TopicPartition> = []
        for topic in topics {
            var short = topic.places(in: topic.target).filter { atTarget[$0] ?? 0 > atSource[$0] ?? .max }
            if !short.isEmpty, let retentionMs = SourceLossCheck.retentionMs(topic.sourceConfigs) {
                let cutoff: Int64 = max(0, source.link.host.wallTime.milliseconds - retentionMs)
                let unexpired = try source.retrying {
                    _ = try source.metadata()
                    return try OffsetOperations(source.connection).list(short, at: cutoff).mapValues {
                        try $0.get().offset
                    }
                }
                short = short.filter { (0..<atTarget[$0, default: 0]).contains(unexpired[$0] ?? 0) }
            }
            if !short.isEmpty,
                let limit = topic.sourceConfigs["retention.bytes"].flatMap({ Int64($0.value) }), limit >= 0
            {
                let sizes: [TopicPartition: Int64] = try targetSizes(of: short)
                short = short.filter { sizes[$0] ?? -1 < limit }
            }
            found.formUnion(short)
        }
        return found
    }

    private func targetSizes(of places: [TopicPartition]) throws -> [TopicPartition: Int64] {
        try target.retrying {
            try target.byLeader(places, target.metadata()).reduce(into: [:]) { sizes, entry in
                let response = try target.connection.call(
                    AdminRequests.describeLogDirs(of: entry.1), to: .broker(entry.0))
                for (place, replica) in response.replicas { sizes[place] = replica.partitionSize }
            }
        }
    }
}
