import HashTreeCollections
import Metadata
import RemoteLog
import Vocabulary

/// A restore point as it was read from a bucket.
struct StoredPoint {
    let history: UUID128
    /// Nil for the cluster's own store.
    let url: String?
    let name: String
    let point: RestorePoint
    var image: ClusterImage
    /// The histories whose objects it uses too.
    var ancestors: [RemoteSource]

    init(history: UUID128, url: String?, name: String, point: RestorePoint, image: ClusterImage) {
        (self.history, self.url, self.name, self.point, self.image) = (history, url, name, point, image)
        ancestors = image.remote.sources.map {
            RemoteSource(history: $0.history, url: $0.url ?? url, point: $0.point)
        }
    }

    /// Those of a cluster that is restored from it.
    var sources: [RemoteSource] { ancestors + [RemoteSource(history: history, url: url, point: name)] }

    func name(of key: TopicIDPartition) -> String { "\(image.topic(key.topic)?.name ?? "")-\(key.partition)" }

    /// The original's defaults that would keep records for another time or size than those of `target`.
    func defaults(differingFrom target: EffectiveConfigs) -> [(name: String, value: String)] {
        point.defaults.filter { target.topic("", $0).value != $1 }
    }

    /// Names the partitions that are behind, of one topic or of all.
    func warnings(about topic: TopicID? = nil) -> [String] {
        let delays: [(RestorePoint.Delay, String)] = [
            (.firstUpload, "their first upload had not finished"),
            (.notReady, "they had no leader, or their uploads were late"),
            (.transactions, "their transactions may include a partition that was not ready"),
        ]
        return delays.compactMap { delay, reason in
            let names = point.behind.filter { $1 == delay && $0.topic == topic ?? $0.topic }.keys.map(name)
                .sorted()
            return names.isEmpty
                ? nil
                : "The point lacks the newest records of \(names.joined(separator: ", ")): \(reason). 'cluster restore --list' shows the last complete point."
        }
    }
}
