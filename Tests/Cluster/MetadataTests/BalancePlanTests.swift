import Metadata
import PlacementAdmin
import Testing
import Vocabulary

struct BalancePlanTests {
    private func partitions(_ replicas: [[BrokerID]], bytes: [Int64]? = nil) -> [BalancePlan.Partition] {
        replicas.enumerated().map { index, replicas in
            BalancePlan.Partition(PartitionName(topic: "t", partition: Int32(index)), replicas: replicas, bytes: bytes?[index] ?? 100)
        }
    }

    private func counts(_ plan: BalancePlan) -> [BrokerID: (replicas: Int, leaders: Int, bytes: Int64)] {
        var counts: [BrokerID: (replicas: Int, leaders: Int, bytes: Int64)] = [:]
        for partition in plan.partitions {
            for (place, id) in partition.replicas.enumerated() {
                var count = counts[id] ?? (0, 0, 0)
                count.replicas += 1
                count.leaders += place == 0 ? 1 : 0
                count.bytes += partition.bytes
                counts[id] = count
            }
        }
        return counts
    }

    @Test func `a partition whose replicas are unknown is left alone`() {
        let brokers = (1...2).map { BalancePlan.Broker(id: BrokerID($0), rack: nil) }
        let plan = BalancePlan(brokers: brokers, partitions: partitions([[1], [], [1]]))
        #expect(plan.moves.count == 1 && plan.partitions[1].replicas.isEmpty)
    }

    @Test func `what is even stays as it is`() {
        let brokers = (1...3).map { BalancePlan.Broker(id: BrokerID($0), rack: nil) }
        let plan = BalancePlan(brokers: brokers, partitions: partitions([[1, 2], [2, 3], [3, 1]]))
        #expect(plan.moves.isEmpty)
    }

    @Test func `a new broker gets its share, and no more is moved than that`() {
        let brokers = (1...4).map { BalancePlan.Broker(id: BrokerID($0), rack: nil) }
        let all = (0..<40).map { i in (0..<3).map { BrokerID(Int32((i + $0) % 3 + 1)) } }
        let plan = BalancePlan(brokers: brokers, partitions: partitions(all))
        let counts = counts(plan)
        #expect(Set(counts.values.map(\.replicas)) == [30])
        #expect(counts.values.allSatisfy { (9...11).contains($0.leaders) })
        #expect(plan.moves.reduce(0) { $0 + $1.bytes } == 30 * 100)
    }

    @Test func `a broker that leaves is emptied, and nobody has a partition twice`() {
        let brokers = (1...4).map { BalancePlan.Broker(id: BrokerID($0), rack: nil, leaves: $0 == 2) }
        let all = (0..<20).map { i in (0..<3).map { BrokerID(Int32((i + $0) % 4 + 1)) } }
        let plan = BalancePlan(brokers: brokers, partitions: partitions(all), evensOut: false)
        #expect(plan.stuck.isEmpty)
        #expect(plan.partitions.allSatisfy { !$0.replicas.contains(2) && Set($0.replicas).count == 3 })
        // Only what was there has moved.
        #expect(plan.moves.count == all.count { $0.contains(2) })
    }

    @Test func `what has nowhere to go is told`() {
        let brokers = (1...3).map { BalancePlan.Broker(id: BrokerID($0), rack: nil, leaves: $0 == 3) }
        let plan = BalancePlan(brokers: brokers, partitions: partitions([[1, 2, 3], [1, 2]]))
        #expect(plan.stuck == [PartitionName(topic: "t", partition: 0)])
    }

    @Test func `racks are kept`() {
        let racks = ["a", "a", "b", "b"]
        let brokers = (1...4).map { BalancePlan.Broker(id: BrokerID($0), rack: racks[Int($0) - 1], leaves: $0 == 1) }
        let plan = BalancePlan(brokers: brokers, partitions: partitions(Array(repeating: [1, 3], count: 10) + Array(repeating: [2, 4], count: 10)))
        #expect(plan.partitions.allSatisfy { Set($0.replicas.map { racks[Int($0.value) - 1] }).count == 2 })
    }

    @Test func `large partitions are exchanged for small ones`() {
        let brokers = (1...2).map { BalancePlan.Broker(id: BrokerID($0), rack: nil) }
        let plan = BalancePlan(
            brokers: brokers, partitions: partitions([[1], [1], [1], [2], [2], [2]], bytes: [1000, 1000, 1000, 10, 10, 10]))
        let counts = counts(plan)
        #expect(abs(counts[1]!.bytes - counts[2]!.bytes) <= 1000)
        #expect(counts[1]!.replicas == 3 && counts[2]!.replicas == 3)
    }

    @Test func `a cordoned broker keeps what it has and gets nothing`() {
        let brokers = (1...3).map { BalancePlan.Broker(id: BrokerID($0), rack: nil, isCordoned: $0 == 3) }
        let plan = BalancePlan(brokers: brokers, partitions: partitions([[1], [1], [1], [1]]))
        #expect(counts(plan)[3] == nil)
        #expect(counts(plan)[1]!.replicas == 2)
    }
}
