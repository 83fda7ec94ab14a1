import Admin
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Vocabulary

/// How far a partition of the target has the same records as the source.
struct CommonPrefix {
    let place: TopicPartition
    let end: Int64
    let targetEnd: Int64
    /// Why nothing is known to be common.
    let doubt: String?

    var hasDiverged: Bool { end < targetEnd }

    /// Retention and compaction remove the records that a comparison needs, so a promotion records where the copy ended.
    /// Leaves out the topics whose ends are not available at once.
    static func changesRecordingEnds(of topics: [MirrorInventory.Topic], _ target: MirrorCluster)
        -> [IncrementalAlterConfigsRequest]
    {
        _ = try? target.metadata()
        let ends = try? OffsetOperations(target.connection).list(
            topics.flatMap { $0.places(in: $0.target) }, at: MirrorRequests.latest)
        return topics.compactMap { topic in
            let offsets = topic.places(in: topic.target).map { (try? ends?[$0]?.get().offset) ?? -1 }
            if offsets.contains(-1) { return nil }
            let atDemotion =
                topic.targetConfigs[MirrorConfig.endOffsets]?.value.split(separator: ",").map {
                    Int64($0) ?? 0
                } ?? []
            for (index, (end, earlier)) in zip(offsets, atDemotion).enumerated() where end < earlier {
                target.link.host.write(
                    error:
                        "warning: \(topic.name)-\(index): offsets \(end) to \(earlier - 1) were not copied again after the demotion; 'needletail log replay' can produce them from the broker's saved copy"
                )
            }
            return AdminRequests.alterTopicConfigs(
                topic.name, set: [(MirrorConfig.endOffsets, offsets.map(String.init).joined(separator: ","))],
                delete: [])
        }
    }

    /// - Returns: one for each of the target's partitions.
    static func find(in topics: [MirrorInventory.Topic], _ link: MirrorLink) throws -> [CommonPrefix] {
        let onlyTarget = try MirrorLateWrites(link, of: .target).find(in: topics)
        // The source may have records where the target has only markers and aborted ones.
        let onlySource = Dictionary(
            uniqueKeysWithValues: try MirrorLateWrites(link).find(in: topics).map { ($0.place, $0) })
        let byName = Dictionary(
            uniqueKeysWithValues: topics.map {
                ($0.name, (isMirror: $0.isMirror, ends: recordedEnds(of: $0)))
            })
        return onlyTarget.map { own in
            let (other, topic) = (onlySource[own.place], byName[own.place.topic]!)
            let recorded = topic.ends.map { $0.dropFirst(Int(own.place.partition)).first ?? 0 }.max()
            // A mirror has no records of its own.
            let doubt = recorded == nil && (!topic.isMirror || own.missingFrom != nil) ? own.doubt : nil
            let end = [own.missingFrom, other?.missingFrom, other?.sourceEnd, recorded].compactMap { $0 }
                .reduce(own.sourceEnd, min)
            return CommonPrefix(
                place: own.place, end: doubt == nil ? end : 0, targetEnd: own.sourceEnd, doubt: doubt)
        }
    }

    /// After a move there and back, both clusters have a list. Nothing is copied during a demotion.
    private static func recordedEnds(of topic: MirrorInventory.Topic) -> [[Int64]] {
        if topic.isMirror, topic.targetConfigs[MirrorConfig.demotion] == nil { return [] }
        let own =
            topic.isMirror || topic.hasSameSourceCluster && !topic.isRecreated
            ? topic.targetConfigs[MirrorConfig.endOffsets] : nil
        let other = topic.isOriginal && !topic.isMirror ? topic.sourceConfigs[MirrorConfig.endOffsets] : nil
        return [own, other].compactMap { $0?.value.split(separator: ",").map { Int64($0) ?? 0 } }
    }
}
