import Metadata
import PlacementAdmin
import Testing
import Vocabulary

struct ReplicationFactorPlanTests {
    private func plan(_ layout: [[Int32]], to factor: Int, racks: [String?], cordoned: Int32 = -1)
        -> [[Int32]]?
    {
        let brokers = racks.enumerated().map { index, rack in
            BalancePlan.Broker(id: BrokerID(Int32(index + 1)), rack: rack, isCordoned: index + 1 == cordoned)
        }
        let partitions = layout.enumerated().map { index, replicas in
            BalancePlan.Partition(
                PartitionName(topic: "t", partition: Int32(index)), replicas: replicas.map { BrokerID($0) },
                bytes: 1)
        }
        return ReplicationFactorPlan(topic: "t", factor: factor, brokers: brokers, partitions: partitions)?
            .moves.map { $0.replicas.map(\.value) }
    }

    @Test(arguments: [(1, 3), (3, 2), (4, 1), (2, 5)])
    func `leaders stay, and the replicas end up evenly spread`(from: Int, to: Int) throws {
        let layout: [[Int32]] = (0..<20).map { index in (0..<from).map { Int32((index + $0) % 5 + 1) } }
        let planned = try #require(plan(layout, to: to, racks: Array(repeating: nil, count: 5)))
        #expect(planned.map(\.first) == layout.map(\.first))
        for (old, new) in zip(layout, planned) {
            #expect(Set(new).count == to && Set(old).intersection(new).count == min(from, to))
        }
        for id: Int32 in 1...5 { #expect(abs(planned.count { $0.contains(id) } - 4 * to) <= 1) }
    }

    @Test func `racks come before load`() {
        #expect(plan([[1], [3]], to: 2, racks: ["a", "a", "b"]) == [[1, 3], [3, 2]])
        #expect(plan([[1, 2, 3]], to: 2, racks: ["a", "a", "b"]) == [[1, 3]])
    }

    @Test func `a cordoned broker gets no replica and loses its own first`() {
        #expect(plan([[1]], to: 3, racks: [nil, nil, nil], cordoned: 3) == nil)
        #expect(plan([[1, 2, 3]], to: 2, racks: [nil, nil, nil], cordoned: 1) == [[2, 3]])
    }
}
