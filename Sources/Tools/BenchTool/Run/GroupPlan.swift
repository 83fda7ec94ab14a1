import BenchLoad
import Client
import ClientRuntime
import ClientSessions

/// The consumer groups of a workload. Each subscription of each topic is one group.
struct GroupPlan {
    var subscriptions: Int = 1
    var members: Int = 1
    var fetch: Consumer.Settings = ConsumerSettings(topics: []).fetch
    var isClassic: Bool = true
    var commitsEachRead: Bool = false
    var sessionTimeoutMs: Int32 = 45_000

    func names(for topics: [String]) -> [String] {
        topics.flatMap { topic in (0..<subscriptions).map { "\(topic)-sub-\($0)" } }
    }

    /// This generator's members, by group.
    func loads(topics: [String], share: GeneratorShare, cluster: Cluster.Settings, meter: BenchMeter)
        -> [[GroupLoad]]
    {
        let names = names(for: topics)
        var groups: [[GroupLoad]] = names.map { _ in [] }
        for index in share.indexes(of: names.count * members) {
            let number = index / members
            var group = ConsumerSettings.Group(name: names[number], memberID: "needletail-bench-\(index)")
            (group.isClassic, group.sessionTimeoutMs) = (isClassic, sessionTimeoutMs)
            var settings = ConsumerSettings(topics: [topics[number / subscriptions]])
            (settings.group, settings.fetch) = (group, fetch)
            groups[number].append(
                GroupLoad(
                    ConsumerSession(cluster: cluster, settings, at: now()),
                    subscription: number % subscriptions,
                    commitsEachRead: commitsEachRead, meter: meter))
        }
        return groups
    }

    /// Whether this generator's members of a group hold their final share of its partitions.
    func isBalanced(_ own: [GroupLoad], partitions: Int) -> Bool {
        let (least, most) = (partitions / members, (partitions + members - 1) / members)
        let (counts, others) = (own.map(\.partitionCount), members - own.count)
        let remaining = partitions - counts.reduce(0, +)
        return counts.allSatisfy { (least...most).contains($0) }
            && (others * least...others * most).contains(remaining)
    }
}
