import Controller
import Testing
import Vocabulary

struct VoterPlanTests {
    private typealias Member = VoterPlan.Member

    /// Follows the plan to its end, with node 1 as the leader.
    private func steps(_ all: [Member], voters count: Int, wanted recorded: Int = 0, minimum: Int = 1) -> (
        changes: [String], wanted: Int
    ) {
        var (voters, wanted, changes) = (Set(all.prefix(count).map(\.id)), recorded, [String]())
        while changes.count < 20 {
            let plan = VoterPlan(
                voters: all.filter { voters.contains($0.id) },
                observers: all.filter { !voters.contains($0.id) },
                leader: 1, wanted: wanted, minimum: minimum)
            wanted = plan.wanted
            guard let change = plan.change else { break }
            voters.formSymmetricDifference([change.id])
            changes.append("\(change.isAddition ? "+" : "-")\(change.id)")
        }
        return (changes, wanted)
    }

    @Test func `a quorum grows to its minimum only when enough nodes are healthy`() {
        #expect(
            steps([Member(1), Member(2), Member(3, health: .unreliable)], voters: 1, minimum: 3) == ([], 0))
        #expect(
            steps([Member(1), Member(2), Member(3), Member(4)], voters: 1, minimum: 3) == (["+2", "+3"], 0))
    }

    @Test func `a lost voter goes first, and its successor comes from a free rack`() {
        let nodes = [
            Member(1, rack: "a"), Member(2, rack: "b"), Member(3, rack: "c", health: .lost),
            Member(4, rack: "a"),
            Member(5, rack: "c"),
        ]
        #expect(steps(nodes, voters: 3) == (["-3", "+5"], 0))
    }

    @Test func `a voter stays without a healthy successor, or while it is only unreliable`() {
        #expect(
            steps(
                [Member(1), Member(2), Member(3, health: .lost), Member(4, health: .unreliable)], voters: 3)
                == ([], 0))
        #expect(
            steps([Member(1), Member(2), Member(3, health: .unreliable), Member(4)], voters: 3) == ([], 0))
    }

    @Test func `a vacant seat is remembered until a node can take it`() {
        #expect(steps([Member(1), Member(2)], voters: 2, wanted: 3) == ([], 3))
        #expect(steps([Member(1), Member(2), Member(7)], voters: 2, wanted: 3) == (["+7"], 0))
    }

    @Test func `the operator's number of voters stays`() {
        for count in 1...5 { #expect(steps((1...6).map { Member(BrokerID($0)) }, voters: count) == ([], 0)) }
        let replacedByHand = [Member(1), Member(2), Member(3, health: .lost), Member(4), Member(5)]
        #expect(steps(replacedByHand, voters: 4) == (["-3"], 0))
    }

    @Test func `running voters are spread over racks, but not from controllers to brokers`() {
        let brokers = [Member(4, rack: "b"), Member(5, rack: "c")]
        #expect(
            steps((1...3).map { Member(BrokerID($0), rack: "a") } + brokers, voters: 3) == (
                ["+4", "-2", "+5", "-3"], 0
            ))
        let controllers = (1...3).map { Member(BrokerID($0), rack: "a", isControllerOnly: true) }
        #expect(steps(controllers + brokers, voters: 3) == ([], 0))
    }

    @Test func `a controller gets its vote back from a broker`() {
        let (first, second) = (Member(1, isControllerOnly: true), Member(2, isControllerOnly: true))
        let returned = Member(3, isControllerOnly: true)
        #expect(steps([first, second, Member(7), returned], voters: 3) == (["+3", "-7"], 0))
        #expect(steps([first, Member(7), Member(8), returned], voters: 3) == ([], 0))
    }

    @Test func `every plan for five nodes ends, with three voters and no fewer healthy ones`() {
        let healths: [VoterPlan.Health] = [.healthy, .unreliable, .lost]
        for number in 0..<81 * 256 {
            let nodes = (0..<5).map { index in
                let health = index == 0 ? 0 : number / [1, 3, 9, 27][index - 1] % 3
                let rack = index == 0 ? 0 : number / 81 >> (2 * index - 2) & 3
                return Member(
                    BrokerID(Int32(index + 1)), rack: rack == 3 ? nil : "\(rack)", health: healths[health])
            }
            let (changes, wanted) = steps(nodes, voters: 3)
            let removed = changes.filter { $0.first == "-" }.map { nodes[Int($0.dropFirst())! - 1] }
            guard changes.count <= 6, changes.count == 2 * removed.count, wanted == 0,
                removed.allSatisfy({ $0.health != .unreliable })
            else { return _ = Issue.record("\(nodes): \(changes)") }
        }
    }
}
