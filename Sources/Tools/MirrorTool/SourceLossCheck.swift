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
/// The target follows a log start only in the `LogGeneration` in which the logs were last compared. In a new one, any
/// record that only the target has counts as lost, unless it is past its retention time. Kafka reports no generation,
/// and has no operation that needs one.
final class SourceLossCheck {
    typealias Topic = MirrorInventory.Topic

    private let source: MirrorCluster
    private let target: MirrorCluster
    private let store: MirrorFaultStore
    /// As of the last comparison, by target topic. When tiering ends, each replica keeps only its own local records, so
    /// a later leader can lack more.
    private var leaders: [TopicID: [LeaderEpoch]] = [:]

    init(_ link: MirrorLink, store: MirrorFaultStore) {
        (source, target, self.store) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target), store
        )
    }

    /// Compares the topics whose generation has changed, and updates their faults. Stores nothing yet.
    func review(_ inventory: inout MirrorInventory) throws {
        defer { inventory.updateFaults(from: store) }
        let topics = inventory.topics.filter { $0.mirrored != nil }
        var current: [String: LogGeneration?] = [:]
        for names in topics.map(\.name).chunks(of: MirrorCluster.itemsPerRequest) {
            current.merge(Self.generations(in: try source.call(Self.request(names), versions: 1...4))) { $1 }
        }
        let ids: Set<TopicID> = Set(topics.compactMap(\.target?.id))
        leaders = leaders.filter { ids.contains($0.key) }
        let changed = topics.filter {
            $0.has(.lostStart) || !isChecked(current[$0.name] ?? nil, of: $0, at: $0.source)
        }
        if !changed.isEmpty { try compare(changed) }
        try TargetStartCheck(source.link, store: store).run(on: topics)
    }

    /// The partitions whose log start offsets, as fetched before this call, result from deletions.
    func confirmDeletions(in places: [TopicPartition], _ inventory: MirrorInventory) throws -> Set<
        TopicPartition
    > {
        if Canary.mirrorsLosses.isChosen { return Set(places) }
        let topics = Dictionary(uniqueKeysWithValues: inventory.topics.map { ($0.name, $0) })
        let generations = try generationsAtLeaders(of: places)
        let view = try source.metadata()
        let confirmed = generations.filter { place, generation in
            topics[place.topic].map {
                !$0.has(.lostStart) && isChecked(generation, of: $0, at: view.topics[place.topic])
            } ?? false
        }
        // Only its leader knows that a log has lost segment files.
        let doubted = Set(generations.keys.filter { confirmed[$0] == nil }.map(\.topic))
        let unchecked = inventory.topics.filter { doubted.contains($0.name) && !$0.has(.lostStart) }
        if !unchecked.isEmpty { try compare(unchecked) }
        return Set(confirmed.keys)
    }

    private func isChecked(_ generation: LogGeneration?, of topic: Topic, at view: ClusterView.Topic?) -> Bool
    {
        guard !Canary.mirrorsLosses.isChosen, let generation, let id = topic.target?.id else { return true }
        guard generation == store.generation(of: id) else { return false }
        // `topic disable-tiering` loses nothing, and removes the second config. Retention by size would pass for a loss.
        let configs = ["remote.storage.enable", "remote.log.delete.on.disable", "retention.bytes"].map {
            topic.sourceConfigs[$0]?.value
        }
        guard generation.hasLostRemoteRecords, configs == ["false", "true", "-1"] else { return true }
        let current: [LeaderEpoch] = view?.partitions.map(\.leaderEpoch) ?? []
        leaders[id] = leaders[id] ?? current
        return leaders[id] == current
    }

    // MARK: - Comparing the logs

    private func compare(_ topics: [Topic]) throws {
        // The offsets are read after the generation, so they show whatever it has lost.
        let generations = try generationsAtLeaders(of: topics.flatMap { $0.places(in: $0.target) })
        let (sourceView, targetView) = try (source.metadata(), target.metadata())
        let available = generations.keys.filter { targetView[$0]?.leader ?? .none != .none }.sorted()
        let atTarget = try target.bounds(of: available)
        let atSource = try source.bounds(of: available)
        for topic in topics {
            let (places, mirrored) = (topic.places(in: topic.target), topic.mirrored!)
            var lost: [Int32] = []
            for place in places {
                guard let own = atTarget[place], let other = atSource[place] else { continue }
                if try hasUnexpiredRecords(place, own.clamped(to: 0..<other.lowerBound), of: topic) {
                    lost.append(place.partition)
                }
                if other.upperBound < own.upperBound {
                    store.set(
                        MirrorFault(.lostEnd, partition: place.partition), isPresent: true,
                        in: mirrored.targetID)
                }
            }
            let isComplete = places.allSatisfy { atTarget[$0] != nil }
            if isComplete || !lost.isEmpty { store.set(.lostStart, partitions: lost, of: mirrored) }
            guard isComplete, lost.isEmpty, let generation = generations[places[0]] ?? nil,
                generation.isSettled,
                places.allSatisfy({ generations[$0] == generation })
            else { continue }
            store.accept(generation, of: mirrored.targetID)
            leaders[mirrored.targetID] = sourceView.topics[topic.name]?.partitions.map(\.leaderEpoch)
        }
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

    // MARK: - Generations

    /// Another broker may not know yet of an event that the leader has applied. Omits partitions without a leader.
    private func generationsAtLeaders(of places: [TopicPartition]) throws -> [TopicPartition: LogGeneration?]
    {
        try source.retrying {
            let view = try source.metadata()
            var found: [TopicPartition: LogGeneration?] = [:]
            for (leader, led) in try source.byLeader(
                places.filter { view[$0]?.leader ?? .none != .none }, view)
            {
                var byTopic: [String: LogGeneration?] = [:]
                for names in Set(led.map(\.topic)).sorted().chunks(of: MirrorCluster.itemsPerRequest) {
                    let response = try source.connection.call(
                        Self.request(names), to: .broker(leader), versionMin: 1, versionMax: 4)
                    byTopic.merge(Self.generations(in: response)) { $1 }
                }
                for place in led { found[place] = byTopic[place.topic] }
            }
            return found
        }
    }

    private static func request(_ topics: [String]) -> DescribeConfigsRequest {
        AdminRequests.describeTopicConfigs(topics, keys: [LogGeneration.configName])
    }

    /// Omits the topics with an error. The value is nil if the broker reports no generation.
    private static func generations(in response: DescribeConfigsResponse) -> [String: LogGeneration?] {
        let pairs = response.results.filter { $0.errorCode == 0 }.map { result in
            let value = result.configs.first { $0.name == LogGeneration.configName }?.value
            return (result.resourceName, value.map { LogGeneration($0) })
        }
        return Dictionary(pairs) { $1 }
    }
}
