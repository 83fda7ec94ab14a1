import HashTreeCollections
import Metadata
import RemoteLog
import Vocabulary

/// What a search or a list needs to know of a restore point. It is stored as the name of an empty object, so one
/// listing describes all points. Points before `metadata.version` 21 have none.
struct PointLabel {
    let name: String
    let time: Timestamp
    /// Of those with records, without internal ones.
    let topicCount: Int
    let remoteBytes: Int64
    let partitionsBehind: Int
    /// Equal for points in which the same topics have records, and the same are being restored.
    let topicsDigest: UInt64

    init(name: String, _ point: RestorePoint, _ image: ClusterImage) {
        let keys: [TopicIDPartition] = image.remote.uploadedPartitions
        let topics: [TopicState] = Set(keys.map(\.topic)).sorted().compactMap(image.topic)
        (self.name, time, partitionsBehind) = (name, point.time, point.behind.count)
        topicCount = topics.count { !$0.isInternal }
        remoteBytes = keys.reduce(0) { $0 + (image.remote[$1]?.manifest?.byteCount ?? 0) }
        var out = FieldWriter()
        for topic in topics {
            out.put(topic.id)
            out.put(MirrorConfig.isBeingRestored(topic.name, in: image))
        }
        topicsDigest = UUID128(digestOf: out.bytes).high
    }

    init?(key: String) {
        let fields: [Substring] = BucketLayout.fileName(of: key).split(separator: ".")
        guard fields.count >= 6, let milliseconds = Int64(fields[1]), let topics = Int32(fields[2]),
            let bytes = Int64(fields[3]), let behind = Int32(fields[4]),
            let digest = UInt64(fields[5], radix: 16),
            0..<1 << 53 ~= milliseconds
        else { return nil }
        (name, time, topicCount) = (String(fields[0]), Timestamp(milliseconds: milliseconds), Int(topics))
        (remoteBytes, partitionsBehind, topicsDigest) = (bytes, Int(behind), digest)
    }

    func key(in layout: BucketLayout) -> String {
        layout.labels
            + "\(name).\(time.milliseconds).\(topicCount).\(remoteBytes).\(partitionsBehind).\(String(topicsDigest, radix: 16))"
    }
}
