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

    /// The topics from which `retention.ms` would delete a segment at once, or all of them.
    func topicsWithExpiredRecords(at now: Timestamp, all: Bool = false) -> [String] {
        image.topicsByName.filter { topic in
            let retentionMs = TopicPolicy.retentionMs { value(of: $0, in: topic) }
            guard let retentionMs, !topic.isInternal else { return false }
            let manifests: [RemoteLogState.Manifest] = logs(of: topic).compactMap(\.manifest)
            let time: Int64? = all ? manifests.map(\.newestTime).max() : manifests.map(\.firstTime).min()
            return time ?? .max < now.milliseconds - retentionMs
        }.map(\.name)
    }

    /// Whether the topic had records at the point's time that the point does not have.
    func lacksRecords(of topic: TopicState) -> Bool {
        guard image.isTiered(topic.name) else { return logs(of: topic).contains { $0.requiredEnd > 0 } }
        return !gaps(in: topic).isEmpty
            || (0..<topic.partitionCount).contains {
                point.behind[TopicIDPartition(topic: topic.id, partition: $0)] != nil
            }
    }

    private func logs(of topic: TopicState) -> [RemoteLogState] {
        (0..<topic.partitionCount).compactMap {
            image.remote[TopicIDPartition(topic: topic.id, partition: $0)]
        }
    }

    /// Those whose first segment `retention.bytes` deletes at once.
    var oversizedTopics: [String] {
        image.topicsByName.filter { topic in
            guard value(of: "cleanup.policy", in: topic) != "compact",
                let limit = value(of: "retention.bytes", in: topic).flatMap({ Int64($0) }), limit >= 0
            else { return false }
            return (0..<topic.partitionCount).contains {
                let manifest = image.remote[TopicIDPartition(topic: topic.id, partition: $0)]?.manifest
                return manifest.map { $0.byteCount - $0.firstBytes >= limit } ?? false
            }
        }.map(\.name)
    }

    private func value(of name: String, in topic: TopicState) -> String? {
        image.config(.topic(topic.name))[name] ?? point.defaults.first { $0.name == name }?.value
    }

    /// What a copy of the topic would lack, though the point is complete.
    func gaps(in topic: TopicState) -> [String] {
        var lines: [String] = []
        if MirrorConfig.isBeingRestored(topic.name, in: image) {
            lines.append("At that point, \(topic.name) was itself an unfinished restore.")
        }
        if image.config(.topic(topic.name))["remote.log.copy.disable"] != nil,
            case let count = (0..<topic.partitionCount).reduce(
                Int64(0),
                {
                    $0 + (image.remote[TopicIDPartition(topic: topic.id, partition: $1)]?.skippedOffsets ?? 0)
                }), count > 0
        {
            lines.append(Self.warning(ofSkipped: count, in: topic.name))
        }
        return lines + Self.warnings(ofEmptyPartitionsIn: topic, image)
    }

    /// Without a manifest, the point does not tell how many records a partition had.
    static func warnings(ofEmptyPartitionsIn topic: TopicState, _ image: ClusterImage) -> [String] {
        guard image.config(.topic(topic.name))["remote.log.copy.disable"]?.lowercased() == "true" else {
            return []
        }
        let names = (0..<topic.partitionCount).filter {
            guard let log = image.remote[TopicIDPartition(topic: topic.id, partition: $0)] else {
                return false
            }
            return log.manifest == nil && log.start > 0
        }.map { "\(topic.name)-\($0)" }.joined(separator: ", ")
        return names.isEmpty
            ? [] : ["The point has no records of \(names), and remote.log.copy.disable was set."]
    }

    static func warning(ofSkipped count: Int64, in topic: String) -> String {
        "The last \(count) offsets of \(topic) were not uploaded, because of remote.log.copy.disable."
    }

    /// Names the partitions that are behind, of one topic or of all.
    func warnings(about topic: TopicID? = nil) -> [String] {
        let delays: [(RestorePoint.Delay, String)] = [
            (.firstUpload, "their first upload had not finished"),
            (.notReady, "they had no leader, or their uploads or commit markers were late"),
            (.transactions, "their transactions may include a partition that was not ready"),
        ]
        // Its late markers may belong to any topic.
        let transactions: TopicID? = image.topic(named: TopicName.transactionState)?.id
        return delays.compactMap { delay, reason in
            let names = point.behind.filter {
                $1 == delay && [topic ?? $0.topic, transactions].contains($0.topic)
            }.keys.map(name)
                .sorted()
            return names.isEmpty
                ? nil
                : "The point lacks the newest records of \(names.joined(separator: ", ")): \(reason). 'cluster restore --list' shows the last complete point."
        }
    }
}
