import Coordinators
import HashTreeCollections
import Messages
import Metadata
import Vocabulary

/// A group of consumers whose partitions the broker assigns (KIP-848).
///
/// Each member first revokes partitions, and then gets those that others have released. No member pauses for another.
final class ConsumerGroup: AssignedGroup {
    static let type: GroupType = .consumer

    let id: String
    let desk: GroupDesk
    let members: Membership<ConsumerMember>
    let topics: SubscribedTopics
    private var targets: [ExactText: PartitionSet] = [:]
    /// A member owns a partition until it has revoked it.
    private var owners: [TopicID: [Int32: ExactText]] = [:]
    private var topicsHash: Int64 = 0
    /// The metadata offset at which `topicsHash` was computed.
    private var hashedOffset: Offset = -1
    private var assignedAt: Instant?

    init(_ id: String, _ desk: GroupDesk) {
        (self.id, self.desk, members) = (id, desk, Membership(.consumer, id, desk, epoch: 0))
        topics = SubscribedTopics(members, desk)
        if let name = EquivalentName(id) { desk.consumerGroupSpellings[name] = id.exact }
    }

    deinit {
        if let name = EquivalentName(id), desk.consumerGroupSpellings[name] == id.exact {
            desk.consumerGroupSpellings[name] = nil
        }
    }

    var stateName: String {
        if isEmpty { return "Empty" }
        if targetEpoch < epoch { return "Assigning" }
        let isStable = members.values.allSatisfy {
            $0.epoch == ConsumerMember.awayEpoch || $0.state == .stable && $0.epoch == targetEpoch
        }
        return isStable ? "Stable" : "Reconciling"
    }

    func owner(of topic: TopicID, _ partition: Int32) -> ExactText? { owners[topic]?[partition] }
    func target(of member: ConsumerMember) -> PartitionSet { targets[member.id] ?? PartitionSet() }
    func subscribedTopics(of member: ConsumerMember) -> [ExactText] { topics.names(for: member, targets) }

    func sessionTimeoutMs(of member: ConsumerMember) -> Int32 {
        member.classic?.sessionTimeoutMs ?? desk.consumerSettings(of: id).sessionTimeoutMs
    }

    func wake() {
        startMemberTimers()
        if topics.hasPatterns { desk.set(.patterns(group: id.exact), inMs: 1000) }
    }

    // MARK: - Records

    func apply(_ record: ConsumerRecord) {
        switch record {
        case .epoch(let value?):
            members.apply(epoch: value.epoch)
            topicsHash = value.metadataHash
        case .targetEpoch(let value?): members.apply(targetEpoch: value.assignmentEpoch)
        case .target(let id, let target): targets[id] = target
        case .current(let id, let value?): apply(to: id) { $0.apply(value) }
        case .metadata(let id, let value?): apply(to: id) { $0.apply(value) }
        case .metadata(let id, nil): apply(nil, as: id)
        case .epoch(nil), .targetEpoch(nil), .current(_, nil): break
        }
    }

    func memberChanged(from old: ConsumerMember?, to new: ConsumerMember?) {
        topics.memberChanged(from: old, to: new)
        if old?.assigned == new?.assigned, old?.revoking == new?.revoking { return }
        for held in [old?.assigned, old?.revoking] {
            held?.visit { topic, partition, _ in
                if owners[topic]?[partition] == old?.id.exact { owners[topic]?[partition] = nil }
                if owners[topic]?.isEmpty == true { owners[topic] = nil }
            }
        }
        for held in [new?.assigned, new?.revoking] {
            held?.visit { topic, partition, _ in owners[topic, default: [:]][partition] = new?.id.exact }
        }
    }

    func epochRecord(_ epoch: Int32) -> ConsumerRecord {
        return .epoch(ConsumerGroupMetadataValue(epoch: epoch, metadataHash: topicsHash))
    }

    private func targetEpochRecord(_ epoch: Int32) -> ConsumerRecord {
        let value = ConsumerGroupTargetAssignmentMetadataValue(
            assignmentEpoch: epoch, assignmentTimestamp: desk.now.timestamp.milliseconds)
        return .targetEpoch(value)
    }

    /// A new group's epochs are written together with its first members.
    func beginEpochs(at epoch: Int32) {
        members.apply(epoch: epoch)
        members.apply(targetEpoch: epoch)
    }

    func writeEpochs() { write(epochRecord(epoch), targetEpochRecord(targetEpoch)) }

    /// A static member that has restarted inherits its assignment, without a rebalance.
    func replace(_ old: ConsumerMember, by id: String) -> ConsumerMember {
        let (member, target) = (ConsumerMember(id: id, from: old), targets[old.id])
        erase(old)
        write(member.metadataRecord, member.assignmentRecord)
        if let target { write(.target(member: id, target)) }
        return member
    }

    func forget() {
        for member in members.sorted { erase(member) }
        write(.targetEpoch(nil), .epoch(nil))
        desk.deadlines.cancel(.patterns(group: id.exact))
    }

    // MARK: - Assignment

    /// - Returns: whether any member's topics have changed.
    func found(
        _ matches: [ExactText: [ExactText]], visible: [PatternView: [ExactText]], in image: ClusterImage
    ) -> Bool {
        // A member with a new pattern is waiting for its first assignment.
        if topics.hasNewPatterns { assignedAt = nil }
        return topics.update(matches, visible: visible, in: image, targets)
    }

    /// - Returns: whether subscribed topics were created, deleted or enlarged. The caller then raises the epoch.
    func refreshTopicsHash(_ image: ClusterImage, force: Bool) -> Bool {
        guard force || hashedOffset != image.lastOffset else { return false }
        hashedOffset = image.lastOffset
        let hash = image.hash(ofTopics: topics.allNames(targets))
        return exchange(&topicsHash, with: hash) != hash
    }

    /// The target assignment follows the group epoch, at most once per assignment interval.
    func assignIfDue(_ image: ClusterImage) {
        guard targetEpoch < epoch else { return }
        let intervalMs = desk.consumerSettings(of: id).assignmentIntervalMs
        if let assignedAt, desk.now.instant < assignedAt.adding(milliseconds: intervalMs) { return }
        var counts: [TopicID: Int32] = [:]
        // Most members have the same subscription.
        var last: (names: [ExactText], pattern: ExactText?, topics: [TopicID])?
        let candidates = members.values.map { member in
            let hasOwnView = member.pattern != nil && desk.settings.consumer.authorizesPatterns
            if last == nil || hasOwnView || last!.names != member.topics || last!.pattern != member.pattern {
                let topics = subscribedTopics(of: member).compactMap { image.topic(named: $0.text) }
                for topic in topics { counts[topic.id] = topic.partitionCount }
                last = (member.topics, member.pattern, topics.map(\.id))
            }
            return Assignor.Member(
                id: member.id, instanceID: member.instanceID, rackID: member.rackID, topics: last!.topics,
                current: target(of: member))
        }
        let found = assignor.assign(to: candidates, counts) { topic, partition in
            Set(
                (image.partition(topic, partition)?.replicas ?? []).compactMap {
                    image.broker($0)?.rack?.exact
                })
        }
        for (member, target) in found.sorted(by: { $0.key < $1.key }) where targets[member] != target {
            write(.target(member: member.text, target))
        }
        assignedAt = desk.now.instant
        write(targetEpochRecord(epoch))
    }

    /// The one that most members request, or else the first that is configured.
    var assignor: Assignor {
        let offered = desk.settings.consumer.assignors.compactMap(Assignor.init)
        var votes: [ExactText: Int] = [:]
        for member in members.values {
            if let name = member.assignor { votes[name, default: 0] += 1 }
        }
        let most = votes.values.max() ?? 0
        return offered.first { most > 0 && votes[$0.rawValue] == most } ?? offered.first ?? .uniform
    }

    // MARK: - Offsets

    func reads(_ topic: String) -> Bool { topics.contains(topic) }

    func assignedTopics(in image: ClusterImage) -> Set<ExactText> {
        image.names(ofTopics: members.values.flatMap(\.assigned.epochs.keys))
    }

    func commitCheck(for request: OffsetCommitRequest, version: Int16) -> CommitCheck {
        let (id, epoch) = (request.memberId, request.generationIdOrMemberEpoch)
        if members.offsetError(from: id, epoch: epoch, version: version) == nil { return { _, _, _ in nil } }
        return { [members] _, topic, partition in
            members.offsetError(from: id, epoch: epoch, version: version) {
                $0.assigned[topic, partition] ?? $0.revoking[topic, partition]
            }
        }
    }

    func errorForOffsetFetch(by member: String, epoch: Int32, version: Int16) -> ErrorCode? {
        members.offsetError(from: member, epoch: epoch, version: version)
    }
}
