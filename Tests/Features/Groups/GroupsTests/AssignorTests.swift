import Testing
import Vocabulary

@testable import Groups

struct AssignorTests {
    private let topics = (1...3).map { TopicID(high: 0, low: UInt64($0)) }

    private func member(_ id: String, _ topics: [TopicID], _ current: PartitionSet = PartitionSet(), rack: String? = nil) -> Assignor.Member {
        Assignor.Member(id: id, instanceID: nil, rackID: rack, topics: topics, current: current)
    }

    private func check(_ found: [ExactText: PartitionSet], _ members: [Assignor.Member], _ counts: [TopicID: Int32]) {
        for (topic, count) in counts {
            for partition in 0..<count {
                let owners = members.filter { found[$0.id]!.contains(topic, partition) }
                #expect(owners.count == (members.contains { $0.topics.contains(topic) } ? 1 : 0))
                #expect(owners.allSatisfy { $0.topics.contains(topic) })
            }
        }
    }

    @Test func `range gives neighbours of each topic`() {
        let members = [member("b", [topics[0], topics[1]]), member("a", [topics[0], topics[1]])]
        let found = Assignor.range.assign(to: members, [topics[0]: 3, topics[1]: 3])
        for topic in topics[..<2] { #expect(found["a"]![topic] == [0, 1] && found["b"]![topic] == [2]) }
    }

    @Test func `uniform balances over all topics, and moves no more than it must`() {
        var chance = SeededGenerator(seed: 3)
        var found: [ExactText: PartitionSet] = [:]
        let counts: [TopicID: Int32] = [topics[0]: 7, topics[1]: 12, topics[2]: 1]
        var ids: [String] = []
        for round in 0..<200 {
            if ids.isEmpty || ids.count < 9 && (Int.random(in: 0..<2, using: &chance) == 0) { ids.append("m\(round)") } else { ids.remove(at: Int.random(in: 0..<ids.count, using: &chance)) }
            if ids.isEmpty { continue }
            let members = ids.map { member($0, topics, found[$0] ?? PartitionSet()) }
            let next = Assignor.uniform.assign(to: members, counts)
            check(next, members, counts)
            let loads = next.values.map(\.count)
            #expect(loads.max()! - loads.min()! <= 1)
            let kept = members.reduce(0) { sum, member in sum + member.current.sorted.reduce(0) { $0 + $1.partitions.filter { [topic = $1.topic] in next[member.id]!.contains(topic, $0) }.count } }
            // Who stays loses only what is above its new share.
            let owned = members.reduce(0) { $0 + $1.current.count }
            let share = (20 + ids.count - 1) / ids.count
            #expect(owned - kept <= members.reduce(0) { $0 + max(0, $1.current.count - share + 1) })
            found = next
        }
    }

    @Test func `members that want different topics get only those, evenly`() {
        let members = [member("a", [topics[0]]), member("b", [topics[0], topics[1]]), member("c", [topics[1], topics[2]])]
        let counts: [TopicID: Int32] = [topics[0]: 4, topics[1]: 4, topics[2]: 4]
        let found = Assignor.uniform.assign(to: members, counts)
        check(found, members, counts)
        // No one move would make it more even.
        #expect(found.values.map(\.count).sorted().first! >= 3)
    }

    @Test func `a member reads near replicas where that burdens nobody`() {
        let members = [member("a", [topics[0]], rack: "x"), member("b", [topics[0]], rack: "y")]
        let found = Assignor.uniform.assign(to: members, [topics[0]: 6]) { _, partition in [partition < 3 ? "y" : "x"] }
        #expect(found["a"]![topics[0]] == [3, 4, 5] && found["b"]![topics[0]] == [0, 1, 2])
    }
}
