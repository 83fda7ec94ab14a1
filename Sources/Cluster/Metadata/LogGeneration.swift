import HashTreeCollections
import Vocabulary

/// Changes with each event that can advance a topic's log start offsets although no record was deleted: a restore or
/// a recovery of the cluster, a reset of its bucket, or the end of the topic's tiering.
///
/// Within one settled generation, only retention and DeleteRecords advance them, so a mirror may do the same. It is
/// derived from the metadata, so no client can change it, and DescribeConfigs returns it as `configName`.
package struct LogGeneration: Equatable, Sendable, CustomStringConvertible {
    package static let configName: String = "mirror.generation"
    /// Of a topic without tiering, in a cluster that was never restored or recovered.
    package static let initial: LogGeneration = LogGeneration("/")
    private static let unsettledSuffix: String = "/unsettled"

    package let description: String

    package init(_ text: String) { description = text }

    package init(ofTopic name: String, in image: ClusterImage) {
        let isContinued = !image.remote.sources.isEmpty || image.history?.recoveries ?? 0 > 0
        let history = isContinued ? "\(image.history?.id ?? .zero)" : ""
        let bucket = image.isTiered(name) ? image.remote.schedule.marker.map { "\($0)" } ?? "unmarked" : ""
        let isReuploading =
            image.topic(named: name).map { topic in
                (0..<topic.partitionCount).contains {
                    image.remote.reupload(of: TopicIDPartition(topic: topic.id, partition: $0)) != nil
                }
            } ?? false
        let isUnsettled = isReuploading || image.remote.schedule.restoring != nil
        description = "\(history)/\(bucket)\(isUnsettled ? Self.unsettledSuffix : "")"
    }

    /// False while the event can still cost records.
    package var isSettled: Bool { !description.hasSuffix(Self.unsettledSuffix) }
}
