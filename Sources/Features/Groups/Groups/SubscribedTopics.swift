import HashTreeCollections
import Metadata
import Vocabulary

/// The topics that the members of a consumer group subscribe to, by name or by pattern.
final class SubscribedTopics {
    typealias Targets = [ExactText: PartitionSet]

    private let members: Membership<ConsumerMember>
    private let desk: GroupDesk
    /// The number of subscribers.
    private var nameCounts: [ExactText: Int] = [:]
    private var patternCounts: [ExactText: Int] = [:]
    /// The matches of each resolved pattern among `patternTopics`.
    private var patterns: [ExactText: [ExactText]] = [:]
    private var patternTopics: TreeDictionary<ExactText, TopicID> = .init()
    /// With an authorizer: the part of `patterns` that each member may describe, and the ACLs that decided it.
    private var visibleTopics: [PatternView: [ExactText]] = [:]
    private var aclGeneration: UInt64 = 0

    init(_ members: Membership<ConsumerMember>, _ desk: GroupDesk) {
        (self.members, self.desk) = (members, desk)
    }

    func memberChanged(from old: ConsumerMember?, to new: ConsumerMember?) {
        if old?.topics == new?.topics, old?.pattern == new?.pattern { return }
        func add(_ difference: Int, to count: inout Int?) {
            let sum = (count ?? 0) + difference
            invariant(sum >= 0, "a subscription is removed only once")
            count = sum == 0 ? nil : sum
        }
        for case (let member?, let difference) in [(old, -1), (new, 1)] {
            for topic in member.topics { add(difference, to: &nameCounts[topic]) }
            if let pattern = member.pattern { add(difference, to: &patternCounts[pattern]) }
        }
    }

    func needsLookUp(_ member: ConsumerMember) -> Bool {
        member.pattern.map { patterns[$0] == nil || lacksView(member) } ?? false
    }

    func allNames(_ targets: Targets) -> Set<ExactText> { Set(nameCounts.keys).union(matchedTopics(targets)) }

    func names(for member: ConsumerMember, _ targets: Targets) -> [ExactText] {
        guard let found = matches(of: member, targets), !found.isEmpty else { return member.topics }
        return member.topics.isEmpty ? found : Set(member.topics).union(found).sorted()
    }

    private func matches(of member: ConsumerMember, _ targets: Targets) -> [ExactText]? {
        guard let pattern = member.pattern else { return nil }
        guard desk.settings.consumer.authorizesPatterns else { return patterns[pattern] }
        if let view = PatternView(of: member), let visible = visibleTopics[view] { return visible }
        // Until its permissions are known, a member keeps its topics and gets no others.
        let kept = Set((targets[member.id] ?? PartitionSet()).sorted.map { $0.0 })
        return kept.isEmpty
            ? nil : patterns[pattern]?.filter { patternTopics[$0].map(kept.contains) ?? false }
    }

    /// Whether the member's permissions have still to be applied to its pattern.
    private func lacksView(_ member: ConsumerMember) -> Bool {
        PatternView(of: member).map { visibleTopics[$0] == nil } ?? false
    }

    func views(of patterns: [ExactText]) -> [PatternView] {
        var seen: Set<PatternView> = []
        let wanted = Set(patterns)
        return members.sorted.compactMap { PatternView(of: $0) }.filter {
            wanted.contains($0.pattern) && seen.insert($0).inserted
        }
    }

    private var patternsLackingViews: Set<ExactText> {
        desk.settings.consumer.authorizesPatterns
            ? Set(members.values.filter(lacksView).compactMap(\.pattern)) : []
    }

    func contains(_ topic: String) -> Bool {
        nameCounts[topic] != nil
            || patternCounts.keys.contains { patterns[$0]?.contains(topic.exact) == true }
    }

    var hasPatterns: Bool { !patternCounts.isEmpty }

    /// Whether a pattern has never been resolved.
    var hasNewPatterns: Bool {
        patternCounts.keys.contains { patterns[$0] == nil } || !patternsLackingViews.isEmpty
    }

    /// Unresolved or outdated patterns. Matching each against every topic may take long.
    func patternsToLookUp(in image: ClusterImage) -> [ExactText] {
        let haveACLsChanged = !visibleTopics.isEmpty && aclGeneration != image.acls.generation
        let lackingViews = patternsLackingViews
        return patternCounts.keys.filter {
            patterns[$0] == nil || haveACLsChanged || lackingViews.contains($0)
                || patternTopics != image.topicIDs
        }.sorted()
    }

    /// - Returns: whether any member's topics have changed.
    func update(
        _ topics: [ExactText: [ExactText]], visible: [PatternView: [ExactText]], in image: ClusterImage,
        _ targets: Targets
    ) -> Bool {
        let before = members.values.map { matches(of: $0, targets) ?? [] }
        (patternTopics, aclGeneration) = (image.topicIDs, image.acls.generation)
        for (pattern, names) in topics { patterns[pattern] = names }
        for pattern in patterns.keys where patternCounts[pattern] == nil { patterns[pattern] = nil }
        let used = Set(members.values.compactMap { PatternView(of: $0) })
        visibleTopics = visibleTopics.filter { topics[$0.key.pattern] == nil }.merging(visible) { $1 }.filter
        { used.contains($0.key) }
        return before != members.values.map { matches(of: $0, targets) ?? [] }
    }

    /// The matches of all patterns, without those that no subscriber may describe.
    private func matchedTopics(_ targets: Targets) -> [ExactText] {
        guard desk.settings.consumer.authorizesPatterns, hasPatterns else {
            return patternCounts.keys.flatMap { patterns[$0] ?? [] }
        }
        var seen: Set<PatternView> = []
        return members.values.flatMap { member -> [ExactText] in
            if let view = PatternView(of: member), visibleTopics[view] != nil, !seen.insert(view).inserted {
                return []
            }
            return matches(of: member, targets) ?? []
        }
    }
}
