import Coordinators
import HashTreeCollections
import Messages
import Metadata
import Vocabulary
import Wire

/// A group whose partitions the broker shares out (KIP-848). Each member is told what to let go of and, once others have let go of it, what is new:
/// nobody stops for the others.
///
/// Three numbers: the group's epoch rises with each change of members, subscriptions or topics; the assignment's epoch says of which of them the
/// present assignment is; a member's epoch, how far it has followed.
final class ConsumerGroup {
    let id: String
    let desk: GroupDesk
    private(set) var epoch: Int32 = 0
    private(set) var assignmentEpoch: Int32 = 0
    /// By the clock that never jumps; nil: not in this coordinator's time.
    private var assignedAt: Instant?
    private(set) var members: [ExactText: ConsumerMember] = [:]
    /// Member ids by their instances.
    private(set) var instances: [ExactText: String] = [:]
    /// What is meant for each.
    private(set) var targets: [ExactText: PartitionSet] = [:]
    /// Who has a partition, or has still to let go of it.
    private var owners: [TopicID: [Int32: ExactText]] = [:]
    /// Of the topics that members read: changes with them.
    private(set) var topicsHash: Int64 = 0
    /// The cluster's metadata when that was looked at last.
    private var lookedAt: Offset = -1
    /// What the members' patterns came to; those that are missing are to be looked up.
    private(set) var patterns: [ExactText: [ExactText]] = [:]
    /// Of which topics.
    private var patternTopics = TreeDictionary<ExactText, TopicID>()
    /// With an authorizer: the part of `patterns` that each member may describe, and the ACLs that decided it.
    private var visibleTopics: [PatternView: [ExactText]] = [:]
    private var aclGeneration: UInt64 = 0
    /// How many members name a topic, or have a pattern.
    private var nameCounts: [ExactText: Int] = [:]
    private var patternCounts: [ExactText: Int] = [:]
    private(set) var emptySince: Timestamp

    init(_ id: String, _ desk: GroupDesk) {
        self.id = id
        self.desk = desk
        emptySince = desk.now.timestamp
        if let name = EquivalentName(id) { desk.consumerGroupSpellings[name] = id.exact }
    }

    enum State: String { case empty = "Empty", assigning = "Assigning", reconciling = "Reconciling", stable = "Stable" }

    var state: State {
        if members.isEmpty { return .empty }
        if assignmentEpoch < epoch { return .assigning }
        return members.values.allSatisfy { $0.epoch == ConsumerMember.awayEpoch || $0.state == .stable && $0.epoch == assignmentEpoch } ? .stable : .reconciling
    }

    func membersInOrder() -> [ConsumerMember] { members.values.sorted { $0.id.exact < $1.id.exact } }

    // MARK: - Epochs

    func raiseEpoch(because cause: String) {
        epoch = epoch == .max ? 1 : epoch + 1
        desk.note(id, epoch, cause)
        saveEpoch()
    }

    func beginEpochs(at epoch: Int32) { (self.epoch, assignmentEpoch) = (epoch, epoch) }

    func saveEpoch() {
        var value = ConsumerGroupMetadataValue()
        (value.epoch, value.metadataHash) = (epoch, topicsHash)
        desk.records.append(CoordinatorRecord(ConsumerGroupMetadataKey.recordType, groupKey, value))
    }

    private var groupKey: ConsumerGroupMetadataKey {
        var key = ConsumerGroupMetadataKey()
        key.groupId = id
        return key
    }

    /// However it came to an end.
    deinit {
        if let name = EquivalentName(id), desk.consumerGroupSpellings[name] == id.exact { desk.consumerGroupSpellings[name] = nil }
        desk.consumerCount -= members.count
        for member in members.values { desk.metadataBytes -= member.metadataBytes }
    }

    // MARK: - Members

    /// Takes the place of what was known of it.
    func put(_ member: ConsumerMember) {
        let old = members[member.id]
        if let instance = old?.instanceID, instances[instance]?.exact == member.id.exact { instances[instance] = nil }
        if old?.assigned != member.assigned || old?.revoking != member.revoking {
            if let old { free(old) }
            for held in [member.assigned, member.revoking] { held.forEach { topic, partition, _ in owners[topic, default: [:]][partition] = member.id.exact } }
        }
        if let instance = member.instanceID { instances[instance] = member.id }
        if old?.saysTheSame(as: member) != true {
            if let old { count(old, by: -1) }
            count(member, by: 1)
        }
        members[member.id] = member
    }

    private func count(_ member: ConsumerMember, by difference: Int) {
        desk.metadataBytes += difference * member.metadataBytes
        desk.consumerCount += difference
        func add(_ name: ExactText, to counts: inout [ExactText: Int]) {
            let count = counts[name, default: 0] + difference
            counts[name] = count == 0 ? nil : count
        }
        for topic in member.topics { add(topic, to: &nameCounts) }
        if let pattern = member.pattern { add(pattern, to: &patternCounts) }
    }

    private func free(_ member: ConsumerMember) {
        for held in [member.assigned, member.revoking] {
            held.forEach { topic, partition, _ in
                if owners[topic]?[partition] == member.id.exact { owners[topic]![partition] = nil }
                if owners[topic]?.isEmpty == true { owners[topic] = nil }
            }
        }
    }

    /// Nothing is left of it, in memory and in the log.
    @discardableResult
    func remove(_ memberID: String) -> ConsumerMember? {
        guard let member = members.removeValue(forKey: memberID.exact) else { return nil }
        if let instance = member.instanceID, instances[instance]?.exact == memberID.exact { instances[instance] = nil }
        free(member)
        count(member, by: -1)
        targets[memberID] = nil
        desk.deadlines.cancel(.session(group: id.exact, member: memberID.exact))
        desk.deadlines.cancel(.owing(group: id.exact, member: memberID.exact))
        desk.records += ConsumerMember.tombstones(id, memberID)
        if members.isEmpty { emptySince = desk.now.timestamp }
        return member
    }

    func owner(of topic: TopicID, _ partition: Int32) -> ExactText? { owners[topic]?[partition] }

    /// All of it goes from the log.
    func forget() {
        for member in members.keys.sorted() { remove(member.text) }
        var assignment = ConsumerGroupTargetAssignmentMetadataKey()
        assignment.groupId = id
        desk.records.append(CoordinatorRecord(ConsumerGroupTargetAssignmentMetadataKey.recordType, assignment, nil))
        desk.records.append(CoordinatorRecord(ConsumerGroupMetadataKey.recordType, groupKey, nil))
        desk.deadlines.cancel(.patterns(group: id.exact))
    }

    // MARK: - What they read

    func topics(of member: ConsumerMember) -> [ExactText] {
        guard let found = matches(of: member), !found.isEmpty else { return member.topics }
        return member.topics.isEmpty ? found : Set(member.topics).union(found).sorted()
    }

    private func matches(of member: ConsumerMember) -> [ExactText]? {
        guard let pattern = member.pattern else { return nil }
        guard desk.settings.consumer.authorizesPatterns else { return patterns[pattern] }
        if let view = PatternView(of: member), let visible = visibleTopics[view] { return visible }
        // Until its permissions are known, a member keeps its topics and gets no others.
        let kept = Set((targets[member.id] ?? PartitionSet()).sorted.map { $0.0 })
        return kept.isEmpty ? nil : patterns[pattern]?.filter { patternTopics[$0].map(kept.contains) ?? false }
    }

    /// Whether the member's permissions have still to be applied to its pattern.
    func lacksView(_ member: ConsumerMember) -> Bool { PatternView(of: member).map { visibleTopics[$0] == nil } ?? false }

    func views(of patterns: [ExactText]) -> [PatternView] {
        var seen: Set<PatternView> = []
        let wanted = Set(patterns)
        return membersInOrder().compactMap { PatternView(of: $0) }.filter { wanted.contains($0.pattern) && seen.insert($0).inserted }
    }

    private var patternsLackingViews: Set<ExactText> {
        desk.settings.consumer.authorizesPatterns ? Set(members.values.filter(lacksView).compactMap(\.pattern)) : []
    }

    func reads(_ topic: String) -> Bool { nameCounts[topic] != nil || patternCounts.keys.contains { patterns[$0]?.contains(topic.exact) == true } }

    var hasPatterns: Bool { !patternCounts.isEmpty }

    /// Whose topics were never looked up.
    var hasNewPatterns: Bool { patternCounts.keys.contains { patterns[$0] == nil } || !patternsLackingViews.isEmpty }

    /// Patterns whose topics are not known, or may be others by now. Each is to be held against each topic, which may take long.
    func patternsToLookUp(in image: ClusterImage) -> [ExactText] {
        let haveACLsChanged = !visibleTopics.isEmpty && aclGeneration != image.acls.generation
        let lackingViews = patternsLackingViews
        return patternCounts.keys.filter {
            patterns[$0] == nil || haveACLsChanged || lackingViews.contains($0) || patternTopics != image.topicIDs
        }.sorted()
    }

    /// - Returns: whether any member's topics have changed.
    func found(_ topics: [ExactText: [ExactText]], visible: [PatternView: [ExactText]], in image: ClusterImage) -> Bool {
        let before = members.mapValues { matches(of: $0) ?? [] }
        (patternTopics, aclGeneration) = (image.topicIDs, image.acls.generation)
        // Who came with it waits for the first assignment that knows what it means.
        if hasNewPatterns { assignedAt = nil }
        for (pattern, names) in topics { patterns[pattern] = names }
        for pattern in patterns.keys where patternCounts[pattern] == nil { patterns[pattern] = nil }
        let used = Set(members.values.compactMap { PatternView(of: $0) })
        visibleTopics = visibleTopics.filter { topics[$0.key.pattern] == nil }.merging(visible) { $1 }.filter { used.contains($0.key) }
        return members.contains { before[$0.key] != matches(of: $0.value) ?? [] }
    }

    /// The matches of all patterns, without those that no subscriber may describe.
    private var matchedTopics: [ExactText] {
        guard desk.settings.consumer.authorizesPatterns, hasPatterns else { return patternCounts.keys.flatMap { patterns[$0] ?? [] } }
        var seen: Set<PatternView> = []
        return members.values.flatMap { member -> [ExactText] in
            if let view = PatternView(of: member), visibleTopics[view] != nil, !seen.insert(view).inserted { return [] }
            return matches(of: member) ?? []
        }
    }

    /// - Returns: whether topics that members read have come, gone or grown since the last look.
    func lookAtTopics(in image: ClusterImage, again: Bool) -> Bool {
        guard again || lookedAt != image.lastOffset else { return false }
        lookedAt = image.lastOffset
        let hash = image.hash(ofTopics: Set(nameCounts.keys).union(matchedTopics))
        defer { topicsHash = hash }
        return topicsHash != hash
    }

    // MARK: - Who gets what

    /// The assignment follows the group's epoch, but not more often than is good for it.
    func assignIfDue(_ image: ClusterImage) {
        guard assignmentEpoch < epoch else { return }
        if let assignedAt, desk.now.instant < assignedAt.adding(milliseconds: desk.consumerSettings(of: id).assignmentIntervalMs) { return }
        var counts: [TopicID: Int32] = [:]
        // Most say the same as the one before.
        var last: (names: [ExactText], pattern: ExactText?, topics: [TopicID])?
        let wishes = members.values.map { member in
            let hasOwnView = member.pattern != nil && desk.settings.consumer.authorizesPatterns
            if last == nil || hasOwnView || last!.names != member.topics || last!.pattern != member.pattern {
                let topics = topics(of: member).compactMap { image.topic(named: $0.text) }
                for topic in topics { counts[topic.id] = topic.partitionCount }
                last = (member.topics, member.pattern, topics.map(\.id))
            }
            return Assignor.Member(
                id: member.id, instanceID: member.instanceID, rackID: member.rackID, topics: last!.topics, current: targets[member.id] ?? PartitionSet())
        }
        let found = assignor.assign(to: wishes, counts) { topic, partition in
            Set((image.partition(topic, partition)?.replicas ?? []).compactMap { image.broker($0)?.rack?.exact })
        }
        for (member, target) in found.sorted(by: { $0.key < $1.key }) where targets[member] != target { setTarget(target, of: member.text) }
        assignmentEpoch = epoch
        assignedAt = desk.now.instant
        saveAssignmentEpoch()
    }

    func saveAssignmentEpoch() {
        var key = ConsumerGroupTargetAssignmentMetadataKey()
        key.groupId = id
        var value = ConsumerGroupTargetAssignmentMetadataValue()
        (value.assignmentEpoch, value.assignmentTimestamp) = (assignmentEpoch, desk.now.timestamp.milliseconds)
        desk.records.append(CoordinatorRecord(ConsumerGroupTargetAssignmentMetadataKey.recordType, key, value))
    }

    func setTarget(_ target: PartitionSet, of member: String) {
        targets[member] = target
        desk.records.append(ConsumerMember.targetRecord(id, member, target))
    }

    /// What most members ask for; the first of the settings where nobody does.
    var assignor: Assignor {
        let offered = desk.settings.consumer.assignors.compactMap(Assignor.init)
        var votes: [ExactText: Int] = [:]
        for member in members.values {
            if let name = member.assignor { votes[name, default: 0] += 1 }
        }
        let most = votes.values.max() ?? 0
        return offered.first { most > 0 && votes[$0.rawValue] == most } ?? offered.first ?? .uniform
    }
}

// MARK: - As an earlier coordinator left it

extension ConsumerGroup {
    func replay(epoch: Int32, topicsHash: Int64) { (self.epoch, self.topicsHash) = (epoch, topicsHash) }

    func replay(assignmentEpoch: Int32) { self.assignmentEpoch = assignmentEpoch }

    func replay(_ memberID: String, _ change: (inout ConsumerMember) -> Void) {
        var member = members[memberID] ?? ConsumerMember(id: memberID)
        change(&member)
        put(member)
    }

    func replay(target: PartitionSet?, of member: String) { targets[member] = target }

    func replayRemoval(of memberID: String) {
        guard let member = members.removeValue(forKey: memberID.exact) else { return }
        if let instance = member.instanceID, instances[instance]?.exact == memberID.exact { instances[instance] = nil }
        free(member)
        count(member, by: -1)
    }

    /// Its timers begin: this broker coordinates it now. Its members have a whole session to be heard of.
    func wake() {
        for member in membersInOrder() {
            heard(of: member)
            if member.state == .unrevoked { desk.set(.owing(group: id.exact, member: member.id.exact), inMs: member.rebalanceTimeoutMs) }
        }
        if hasPatterns { desk.set(.patterns(group: id.exact), inMs: 1000) }
    }

    func restartSessions() { for member in membersInOrder() { heard(of: member) } }

    func heard(of member: ConsumerMember) {
        desk.set(.session(group: id.exact, member: member.id.exact), inMs: member.classic?.sessionTimeoutMs ?? desk.consumerSettings(of: id).sessionTimeoutMs)
    }
}
