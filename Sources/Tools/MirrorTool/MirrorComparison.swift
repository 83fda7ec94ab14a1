import Admin
import Client
import CommandSupport
import MirrorCopy
import Vocabulary

/// Compares the clusters for `mirror promote`, and changes neither.
///
/// A difference in a topic that is being promoted is a problem. A topic that was promoted earlier belongs to its
/// operator, so there only missing records are a problem, and other differences get a warning.
struct MirrorComparison {
    /// By group.
    typealias Positions = [ExactText: MirrorGroups.Offsets]

    private let link: MirrorLink
    private let topics: MirrorTopics
    private let groups: MirrorGroups?
    private let report: MirrorReport

    init(_ link: MirrorLink, topics: MirrorTopics, groups: MirrorGroups?, report: MirrorReport) {
        (self.link, self.topics, self.groups, self.report) = (link, topics, groups, report)
    }

    /// Of all selected consumer groups and share groups, also those that have none.
    func positions(at side: MirrorCopier.Side) throws -> Positions {
        guard let groups else { return [:] }
        let committed = try groups.positions(at: side)
        return try committed.merging(MirrorQueues(link, groups: groups).positions(at: side)) { $1 }
    }

    // MARK: - Before the promotion

    func checkMirrors(_ inventory: MirrorInventory) throws {
        inventory.topics.filter(\.isMirror).compactMap(\.refusal).forEach(report.problem)
        for topic in inventory.topics where !topic.isMirror && topic.state != .promoted {
            report.problem(
                "topic \(topic.name) is not mirrored; run the mirror again, or skip it with --exclude-topic")
        }
        for topic in inventory.topics where topic.lacksPartitions {
            report.problem("topic \(topic.name) has more partitions on the source")
        }
        // Retention starts with the promotion, and must not be shorter by accident.
        for topic in inventory.topics where topic.state == .mirroring {
            guard let name = try changedConfigs(of: topic).first else { continue }
            report.problem(
                "topic \(topic.name) has another \(name) on the source; run the mirror again, or pass --exclude-config \(name)"
            )
        }
    }

    /// Keeps a second attempt from succeeding just because the first has promoted the topics.
    func checkPromoted(_ promoted: [MirrorInventory.Topic]) throws {
        if promoted.isEmpty { return }
        for finding in try MirrorLateWrites(link).find(in: promoted) {
            guard let message = finding.message else { continue }
            if finding.missingFrom == nil {
                report.warnOnce(message)
            } else {
                report.problem("\(message); then skip the topic with --exclude-topic")
            }
        }
        try promoted.flatMap(differences).forEach(report.warnOnce)
        let places = Set(promoted.flatMap { $0.places(in: $0.source) })
        let (atSource, atTarget) = (try positions(at: .source), try positions(at: .target))
        for (group, offsets) in atSource.sorted(by: { $0.key < $1.key }) {
            let other = offsets.filter { places.contains($0.key) && $0.value != atTarget[group]?[$0.key] }
            guard let place = other.keys.min() else { continue }
            report.warnOnce(
                "group \(group.text) has another position in \(place) on the source (offset \(other[place]!.offset)); "
                    + "the topic is already promoted, so that is not copied")
        }
    }

    // MARK: - After the promotion

    /// - Parameter ends: of the partitions that were just promoted.
    /// - Parameter copied: the source's positions before they were last copied.
    func checkLast(_ filter: NameFilter, ends: [TopicPartition: Int64], copied: Positions) throws {
        let inventory = try MirrorInventory(link, selecting: filter)
        let names = Set(ends.keys.map(\.topic))
        var places: [TopicPartition] = []
        for topic in inventory.topics where topic.source != nil {
            if !topic.hasSameSourceCluster {
                report.problem("topic \(topic.name) was created on the source; run the mirror again")
            } else if names.contains(topic.name) {
                try differences(of: topic).forEach(report.problem)
                if !topic.isRecreated { places += topic.places(in: topic.source) }
            }
        }
        try checkPromoted(inventory.topics.filter { $0.state == .promoted && !names.contains($0.name) })
        if places.isEmpty { return }
        for (group, offsets) in try positions(at: .source).sorted(by: { $0.key < $1.key }) {
            let changed = offsets.filter {
                names.contains($0.key.topic) && $0.value != copied[group]?[$0.key]
            }
            if let place = changed.filter({ $0.value.offset != copied[group]?[$0.key]?.offset }).keys.min() {
                report.problem(
                    "group \(group.text) moved to offset \(changed[place]!.offset) in \(place) on the source; reset it on the target"
                )
            } else if let place = changed.keys.min() {
                report.warnOnce("group \(group.text) has newer commit metadata for \(place) on the source")
            }
        }
        let sourceEnds = try MirrorCluster(link: link, side: .source).offsets(of: places)
        for place in places where sourceEnds[place] != ends[place] ?? 0 {
            report.problem(
                "\(place) got records on the source during the promotion; those from offset \(ends[place] ?? 0) on were not copied"
            )
        }
    }

    private func differences(of topic: MirrorInventory.Topic) throws -> [String] {
        guard let source = topic.source, let target = topic.target else { return [] }
        if topic.isRecreated { return ["topic \(topic.name) was deleted and re-created on the source"] }
        let partitions =
            source.partitions.count > target.partitions.count
            ? ["topic \(topic.name) has more partitions on the source"] : []
        return try partitions
            + changedConfigs(of: topic).map { "topic \(topic.name) has another \($0) on the source" }
    }

    private func changedConfigs(of topic: MirrorInventory.Topic) throws -> [String] {
        let (set, delete) = try topics.configChanges(of: topic)
        return (set.map(\.name) + delete).sorted()
    }
}
