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
/// The target deletes only up to a partition's *confirmed* offset. That is the one which the source's leader reports, if
/// the topic is still in the `LogGeneration` in which the logs were last compared, and otherwise 0. A record between
/// that offset and the source's log start counts as lost, unless it is past its retention time.
final class SourceLossCheck {
    typealias Topic = MirrorInventory.Topic

    private let source: MirrorCluster
    private let target: MirrorCluster
    private let reports: SourceReports
    private let store: MirrorFaultStore

    init(_ link: MirrorLink, store: MirrorFaultStore) {
        (source, target, self.store) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), store
        )
        reports = SourceReports(source)
    }

    /// Compares the topics that may have lost records, and updates their faults. Stores nothing yet.
    func review(_ inventory: inout MirrorInventory) throws {
        defer { inventory.updateFaults(from: store) }
        let topics = inventory.topics.filter { $0.mirrored != nil }
        let current: [String: LogGeneration?] = try reports.generations(of: topics.map(\.name))
        let doubted = topics.filter { topic in
            let generation: LogGeneration? = current[topic.name] ?? nil
            // During a rolling upgrade, a leader may report a generation before this broker does.
            if generation == nil, topic.sourceConfigs["remote.storage.enable"]?.value == "true" {
                return true
            }
            return topic.has(.lostStart) || generation?.hasLostRecords == true
                || !isCompared(topic, in: generation)
        }
        if !doubted.isEmpty { try compare(doubted) }
        try TargetStartCheck(source.link, store: store).run(on: topics)
    }

    /// - Parameter starts: log start offsets that were fetched before this call.
    /// - Returns: how far they result from deletions. Omits the partitions without a leader.
    func confirmDeletions(_ starts: [TopicPartition: Int64], _ inventory: MirrorInventory) throws
        -> [TopicPartition: Int64]
    {
        if Canary.mirrorsLosses.isChosen { return starts }
        let topics = Dictionary(uniqueKeysWithValues: inventory.topics.map { ($0.name, $0) })
        var confirmed: [TopicPartition: Int64] = [:]
        for (place, report) in try reports.fromLeaders(of: starts.keys.sorted()) {
            guard let topic = topics[place.topic], !topic.has(.lostStart) else { continue }
            confirmed[place] = min(starts[place] ?? 0, confirmedOffset(report, of: topic))
        }
        // Only its leader knows that a log has just lost segment files.
        let doubted = Set(confirmed.filter { $1 < starts[$0] ?? 0 }.map(\.key.topic))
        guard !doubted.isEmpty else { return confirmed }
        for (place, start) in try compare(inventory.topics.filter { doubted.contains($0.name) }) {
            confirmed[place] = min(starts[place] ?? 0, start)
        }
        return confirmed
    }

    private func isCompared(_ topic: Topic, in generation: LogGeneration?) -> Bool {
        guard !Canary.mirrorsLosses.isChosen, let generation, let id = topic.target?.id else { return true }
        return generation == store.generation(of: id)
    }

    private func confirmedOffset(_ report: SourceReports.Report, of topic: Topic) -> Int64 {
        guard isCompared(topic, in: report.generation) else { return 0 }
        if report.generation?.hasLostRecords == true, let offset = report.confirmedStart { return offset }
        // The source may have forgotten a loss that the target has stored.
        return topic.has(.lostStart) ? 0 : report.confirmedStart ?? .max
    }

    // MARK: - Comparing the logs

    /// - Returns: the source's log start for each partition that has lost no unexpired record before it.
    @discardableResult
    private func compare(_ topics: [Topic]) throws -> [TopicPartition: Int64] {
        var intact: [TopicPartition: Int64] = [:]
        // The offsets show whatever the earlier generation has lost, and the later report confirms their deletions.
        let before = try reports.fromLeaders(of: topics.flatMap { $0.places(in: $0.target) })
        let targetView = try target.metadata()
        let available = before.keys.filter { targetView[$0]?.leader ?? .none != .none }.sorted()
        let atTarget = try target.bounds(of: available)
        let atSource = try source.bounds(of: available)
        let after = try reports.fromLeaders(of: available)
        for topic in topics {
            let (places, mirrored) = (topic.places(in: topic.target), topic.mirrored!)
            var lost: [Int32] = []
            for place in places {
                guard let own = atTarget[place], let other = atSource[place], let report = after[place] else {
                    continue
                }
                let confirmed: Int64 = min(confirmedOffset(report, of: topic), other.lowerBound)
                if try hasUnexpiredRecords(place, own.clamped(to: confirmed..<other.lowerBound), of: topic) {
                    lost.append(place.partition)
                } else {
                    intact[place] = min(other.lowerBound, own.upperBound)
                }
                if other.upperBound < own.upperBound {
                    store.set(
                        MirrorFault(.lostEnd, partition: place.partition), isPresent: true,
                        in: mirrored.targetID)
                }
            }
            let isComplete = places.allSatisfy { after[$0] != nil }
            if isComplete || !lost.isEmpty { store.set(.lostStart, partitions: lost, of: mirrored) }
            let reported: [LogGeneration] = places.flatMap { [before[$0], after[$0]] }.compactMap {
                $0?.generation
            }
            guard isComplete, lost.isEmpty, let generation = reported.first, generation.isSettled,
                reported.allSatisfy({ $0 == generation }),
                places.contains(where: { before[$0]?.generation != nil })
            else { continue }
            store.accept(generation, of: mirrored.targetID)
        }
        return intact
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
