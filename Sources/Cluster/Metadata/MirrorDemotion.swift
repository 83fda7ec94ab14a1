import HashTreeCollections
package import Vocabulary

/// The value of `mirror.demotion`: `none`, or a list of `PARTITION:OFFSET:EPOCH`.
///
/// Committed records are truncated as in an unclean election, which followers, share groups and consumers already
/// follow. The leader is elected again as the only ISR member, and truncates its log before it leads in `EPOCH`.
package struct MirrorDemotion: CustomStringConvertible {
    package typealias Truncation = (offset: Offset, epoch: LeaderEpoch)

    /// By partition.
    package var truncations: [Int32: Truncation] = [:]

    package init() {}

    package init?(_ text: String) {
        for item in text == "none" ? [] : text.split(separator: ",") {
            let fields = item.split(separator: ":")
            guard fields.count == 3, let partition = Int32(fields[0]), let offset = Int64(fields[1]),
                offset >= 0,
                let epoch = Int32(fields[2])
            else { return nil }
            truncations[partition] = (Offset(offset), LeaderEpoch(epoch))
        }
    }

    package var description: String {
        let items = truncations.sorted { $0.key < $1.key }.map {
            "\($0):\($1.offset.value):\($1.epoch.value)"
        }
        return items.isEmpty ? "none" : items.joined(separator: ",")
    }

    package static func truncation(of place: TopicPartition, in image: ClusterImage) -> Truncation? {
        image.config(.topic(place.topic))[MirrorConfig.demotion].flatMap(MirrorDemotion.init)?.truncations[
            place.partition]
    }

    @_optimize(none)
    package static func elections(for text: String?, of name: String, in image: ClusterImage)
        throws(MetadataError)
        -> [MetadataRecord]
    {
        guard let text, let topic = image.topic(named: name) else { return [] }
        guard let demotion = MirrorDemotion(text), !TopicName.isInternal(name) else {
            throw MetadataError(
                .invalidConfig, "Invalid \(MirrorConfig.demotion). Let 'needletail mirror demote' set it.")
        }
        var records: [MetadataRecord] = []
        for (index, truncation) in demotion.truncations.sorted(by: { $0.key < $1.key }) {
            let key = TopicIDPartition(topic: topic.id, partition: index)
            // The bucket wins over an elected replica, and would bring the records back.
            guard image.remote[key]?.manifest == nil,
                !image.isTiered(name) || image.remote.schedule.marker == nil
            else {
                throw MetadataError(
                    .invalidConfig,
                    "Uploaded records cannot be truncated. Run 'needletail topic disable-tiering' first, or delete the topic."
                )
            }
            guard truncation.offset >= max(image.remote[key]?.requiredEnd ?? 0, image.remote[key]?.start ?? 0)
            else {
                throw MetadataError(
                    .invalidConfig,
                    "Partition \(index) was restored or trimmed after offset \(truncation.offset). Delete the topic to copy it again."
                )
            }
            guard let state = image.partitions[key], state.leader != .none,
                state.leaderEpoch.value + 1 == truncation.epoch.value
            else {
                throw MetadataError(
                    .invalidConfig, "The leader of partition \(index) has changed. Run the command again.")
            }
            var next = state
            (next.leaderEpoch, next.isr, next.eligibleLeaders) = (truncation.epoch, [state.leader], [])
            if state.replicas.count > 1 { next.uncleanEpoch = truncation.epoch }
            if let change = PartitionChange(from: state, to: next) {
                records.append(.partitionChanged(key, change))
            }
        }
        return records
    }
}
