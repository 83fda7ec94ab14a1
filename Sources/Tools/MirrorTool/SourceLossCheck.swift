import Admin
import Client
import CommandSupport
import Configuration
import Messages
import Metadata
import MirrorCopy
import Records
import Vocabulary

/// Tells the records that the source has lost from those that it has deleted. Both only advance its log start offset.
///
/// Invariant: the target deletes a record only if the source was asked to delete it, or if it is past its retention time.
/// Any other record before the source's log start is lost. A source that does not say what it was asked is followed.
struct SourceLossCheck {
    typealias Topic = MirrorInventory.Topic

    private let source: MirrorCluster
    private let target: MirrorCluster
    private let store: MirrorFaultStore

    init(_ link: MirrorLink, store: MirrorFaultStore) {
        source = MirrorCluster(link: link, side: .source)
        target = MirrorCluster(link: link, side: .target)
        self.store = store
    }

    /// Compares the topics, and updates their faults. Stores nothing yet.
    func review(_ inventory: inout MirrorInventory) throws {
        defer { inventory.updateFaults(from: store) }
        _ = try compare(inventory.topics.filter { $0.mirrored != nil })
    }

    /// - Returns: how far the target may delete. Omits the partitions without a leader.
    func compare(_ topics: [Topic]) throws -> [TopicPartition: Int64] {
        if topics.isEmpty { return [:] }
        let views: [ClusterView] = try [source.metadata(), target.metadata()]
        let led: [TopicPartition] = topics.flatMap { $0.places(in: $0.target) }.filter { place in
            views.allSatisfy { $0[place]?.leader ?? .none != .none }
        }
        // In this order, a deletion or a copy in between cannot look like a loss.
        let atTarget: [TopicPartition: Range<Int64>] = try target.bounds(of: led)
        let atSource: [TopicPartition: Range<Int64>] = try source.bounds(of: led)
        let deletions: [TopicPartition: Int64?] = try SourceReports(source).offsets(
            MirrorConfig.confirmedStart, of: led)
        let lacking: Set<TopicPartition> = try TargetStartCheck(source.link).lackingRecords(
            of: topics, source: atSource.mapValues(\.lowerBound), target: atTarget.mapValues(\.lowerBound))
        var deletable: [TopicPartition: Int64] = [:]
        for topic in topics {
            guard let mirrored = topic.mirrored else { continue }
            let places: [TopicPartition] = topic.places(in: topic.target)
            var lost: [TopicPartition] = []
            for place in places {
                guard let own = atTarget[place], let other = atSource[place], let reported = deletions[place]
                else { continue }
                let asked: Int64 =
                    Canary.mirrorsLosses.isChosen ? .max : reported ?? (topic.has(.lostStart) ? 0 : .max)
                let unasked: Range<Int64> = min(asked, other.lowerBound)..<other.lowerBound
                if try hasUnexpiredRecords(place, own.clamped(to: unasked), of: topic) { lost.append(place) }
                deletable[place] =
                    lost.last == place ? asked : min(other.lowerBound, max(asked, own.upperBound))
                invariant(
                    deletable[place]! <= other.lowerBound, "\(place) would lose records that its source has")
                if reported != nil, other.upperBound < own.upperBound {
                    store.set(
                        MirrorFault(.lostEnd, partition: place.partition), isPresent: true,
                        in: mirrored.targetID)
                }
            }
            let isComplete: Bool = places.allSatisfy { deletable[$0] != nil }
            let faults: [(MirrorFault.Kind, [TopicPartition])] = [
                (.lostStart, lost), (.lacksStart, places.filter(lacking.contains)),
            ]
            for (kind, found) in faults where isComplete || !found.isEmpty {
                store.set(kind, partitions: found.map(\.partition), of: mirrored)
            }
        }
        return deletable
    }

    private func hasUnexpiredRecords(_ place: TopicPartition, _ offsets: Range<Int64>, of topic: Topic) throws
        -> Bool
    {
        guard let record = try anyRecord(of: place, in: offsets) else { return false }
        // A restore can bring back a shorter retention, which the target does not have yet.
        let retentions = [topic.sourceConfigs, topic.targetConfigs].compactMap(Self.retentionMs)
        guard retentions.count == 2, record.timestamp >= 0 else { return true }
        let cutoff = target.link.host.wallTime.milliseconds - max(retentions[0], retentions[1])
        if record.timestamp >= cutoff { return true }
        let firstUnexpired = try target.retrying {
            _ = try target.metadata()
            return try OffsetOperations(target.connection).list([place], at: cutoff)[place]!.get().offset
        }
        return (0..<offsets.upperBound).contains(firstUnexpired)
    }

    /// Nil if the topic deletes nothing by time.
    static func retentionMs(_ configs: [String: MirrorCluster.Config]) -> Int64? {
        guard ConfigDefinition.list(configs["cleanup.policy"]?.value ?? "").contains("delete"),
            let time = configs["retention.ms"].flatMap({ Int64($0.value) }), time >= 0
        else { return nil }
        return time
    }

    /// One of the target's first records. Offsets that the source had deleted before the copy began have none.
    private func anyRecord(of place: TopicPartition, in offsets: Range<Int64>) throws -> RecordFingerprint? {
        var (next, found): (Int64, RecordFingerprint?) = (offsets.lowerBound, nil)
        while found == nil, case let offset = next, offset < offsets.upperBound {
            try target.read(place, from: offset, bytesMax: 4 << 10) { chunk in
                found = try chunk.lastRecord(before: Offset(offsets.upperBound)).flatMap {
                    offsets.contains($0.offset) ? $0 : nil
                }
                next = chunk.next.value
            }
            if found == nil, next == offset {
                throw MirrorError(.unreachable("\(place) has no records at offset \(offset)"), at: .target)
            }
        }
        return found
    }
}
