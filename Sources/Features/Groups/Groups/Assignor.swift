import HeapModule
import Vocabulary

/// How the broker shares out partitions.
enum Assignor: String, CaseIterable {
    /// As evenly as can be over all topics; who has a partition keeps it where that does no harm.
    case uniform
    /// Neighbours of each topic, so that partitions of the same number, of topics that belong together, go to the same member.
    case range

    struct Member {
        let id: String
        let instanceID: String?
        let rackID: String?
        let topics: [TopicID]
        /// What was meant for it so far.
        let current: PartitionSet
    }

    /// - Parameter racks: of the brokers that have a replica of a partition.
    func assign(
        to members: [Member], _ partitionCounts: [TopicID: Int32], racks: @escaping (TopicID, Int32) -> Set<ExactText> = { _, _ in [] }
    ) -> [ExactText: PartitionSet] {
        // Static members keep their place whatever their ids are.
        let members = members.sorted { (ExactText($0.instanceID ?? $0.id), $0.id.exact) < (ExactText($1.instanceID ?? $1.id), $1.id.exact) }
        switch self {
        case .range: return Self.range(members, partitionCounts)
        case .uniform:
            var sharing = Sharing(members, partitionCounts, racks)
            return sharing.run()
        }
    }

    private static func range(_ members: [Member], _ partitionCounts: [TopicID: Int32]) -> [ExactText: PartitionSet] {
        var found = Dictionary(uniqueKeysWithValues: members.map { ($0.id.exact, PartitionSet()) })
        var readers: [TopicID: [String]] = [:]
        for member in members { for topic in member.topics { readers[topic, default: []].append(member.id) } }
        for (topic, readers) in readers {
            let (share, rest) = Int(partitionCounts[topic] ?? 0).quotientAndRemainder(dividingBy: readers.count)
            var next: Int32 = 0
            for (index, id) in readers.enumerated() {
                for _ in 0..<share + (index < rest ? 1 : 0) {
                    found[id]!.insert(topic, next)
                    next += 1
                }
            }
        }
        return found
    }
}

/// The uniform assignor at work. Members that want the same topics end up with the same number of partitions, or one more.
///
/// Most members of a group read the same topics, so topics with the same readers are shared out together: cost grows with partitions and members, and
/// not with members times topics.
private struct Sharing {
    private struct Load: Comparable {
        let count: Int
        let member: Int

        static func < (a: Load, b: Load) -> Bool { (a.count, a.member) < (b.count, b.member) }
    }

    /// Topics, in order, and who reads all of them.
    private struct Bundle {
        var topics: [TopicID]
        let readers: [Int]
    }

    private let members: [Assignor.Member]
    private let partitionCounts: [TopicID: Int32]
    private let racks: (TopicID, Int32) -> Set<ExactText>
    private let hasRacks: Bool
    /// What fewest read comes first.
    private var bundles: [Bundle] = []
    private var given: [PartitionSet]
    private var loads: [Int]
    private var taken = PartitionSet()

    init(_ members: [Assignor.Member], _ partitionCounts: [TopicID: Int32], _ racks: @escaping (TopicID, Int32) -> Set<ExactText>) {
        self.members = members
        self.partitionCounts = partitionCounts
        self.racks = racks
        hasRacks = members.contains { $0.rackID != nil }
        given = members.map { _ in PartitionSet() }
        loads = members.map { _ in 0 }
        keepAndBundle()
    }

    /// Everybody keeps what it has and still wants.
    private mutating func keepAndBundle() {
        // By what they read; members that came together mostly read the same.
        var kinds: [(topics: [TopicID], members: [Int])] = []
        var places: [[TopicID]: Int] = [:]
        for (index, member) in members.enumerated() {
            if let last = kinds.indices.last, kinds[last].topics == member.topics {
                kinds[last].members.append(index)
            } else if let place = places[member.topics] {
                kinds[place].members.append(index)
            } else {
                places[member.topics] = kinds.count
                kinds.append((member.topics, [index]))
            }
        }
        var kindsOfTopic: [TopicID: [Int]] = [:]
        for (kind, (topics, readers)) in kinds.enumerated() {
            for topic in topics { kindsOfTopic[topic, default: []].append(kind) }
            let wanted = Set(topics)
            for member in readers {
                for (topic, partitions) in members[member].current.sorted where wanted.contains(topic) {
                    for partition in partitions where 0..<(partitionCounts[topic] ?? 0) ~= partition && !taken.contains(topic, partition) {
                        taken.insert(topic, partition)
                        give(topic, partition, to: member)
                    }
                }
            }
        }
        for (readerKinds, topics) in Dictionary(grouping: kindsOfTopic.keys, by: { kindsOfTopic[$0]! }) {
            bundles.append(Bundle(topics: topics.sorted(), readers: readerKinds.flatMap { kinds[$0].members }.sorted()))
        }
        bundles.sort { ($0.readers.count, $0.topics[0]) < ($1.readers.count, $1.topics[0]) }
    }

    mutating func run() -> [ExactText: PartitionSet] {
        for bundle in bundles { share(bundle) }
        // What came first was shared out without what came last.
        for _ in 0..<3 where (loads.max() ?? 0) - (loads.min() ?? 0) >= 2 { for bundle in bundles { even(bundle) } }
        return Dictionary(uniqueKeysWithValues: zip(members, given).map { ($0.id.exact, $1) })
    }

    private mutating func give(_ topic: TopicID, _ partition: Int32, to member: Int) {
        given[member].insert(topic, partition)
        loads[member] += 1
    }

    private mutating func share(_ bundle: Bundle) {
        var free: [(topic: TopicID, partition: Int32)] = []
        for topic in bundle.topics { for partition in 0..<(partitionCounts[topic] ?? 0) where !taken.contains(topic, partition) { free.append((topic, partition)) } }
        if free.isEmpty { return }
        // Near replicas first, as long as that burdens nobody more than others.
        if hasRacks, free.count * bundle.readers.count < 1_000_000 {
            let share = (bundle.readers.reduce(0) { $0 + loads[$1] } + free.count) / bundle.readers.count
            free.removeAll { topic, partition in
                let near = racks(topic, partition)
                let able = bundle.readers.filter { loads[$0] < share && members[$0].rackID.map { near.contains($0.exact) } == true }
                guard let member = able.min(by: { loads[$0] < loads[$1] }) else { return false }
                give(topic, partition, to: member)
                return true
            }
        }
        var lightest = Heap(bundle.readers.map { Load(count: loads[$0], member: $0) })
        for (topic, partition) in free {
            let first = lightest.removeMin()
            give(topic, partition, to: first.member)
            lightest.insert(Load(count: loads[first.member], member: first.member))
        }
    }

    /// Takes partitions from who has much to who has little.
    private mutating func even(_ bundle: Bundle) {
        var lightest = Heap(bundle.readers.map { Load(count: loads[$0], member: $0) })
        let topics = Set(bundle.topics)
        for giver in bundle.readers.sorted(by: { (loads[$1], $0) < (loads[$0], $1) }) {
            // The last ones go.
            let own = given[giver].sorted.filter { topics.contains($0.topic) }.flatMap { topic, partitions in partitions.map { (topic, $0) } }
            for (topic, partition) in own.reversed() {
                while let first = lightest.min, first.count != loads[first.member] {
                    lightest.replaceMin(with: Load(count: loads[first.member], member: first.member))
                }
                guard let taker = lightest.min, loads[giver] - taker.count >= 2 else { break }
                given[giver].remove(topic, partition)
                loads[giver] -= 1
                give(topic, partition, to: taker.member)
                lightest.replaceMin(with: Load(count: loads[taker.member], member: taker.member))
                lightest.insert(Load(count: loads[giver], member: giver))
            }
        }
    }
}
