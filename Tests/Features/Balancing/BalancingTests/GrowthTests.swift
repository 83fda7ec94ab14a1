import BalancePlanner
import Metadata
import Testing
import Vocabulary

struct GrowthTests {
    /// Broker 1 has a large and a small partition, which are to reach three replicas.
    private func plan(capacities: [Int64], _ task: BalanceTask = .automatic) -> BalancePlan {
        let brokers = capacities.enumerated().map { index, capacity in
            var broker = ClusterModel.Broker(id: BrokerID(Int32(index + 1)), rack: nil, isRunning: true)
            broker.directories = [ClusterModel.Directory(path: "d", capacity: capacity << 30)]
            return broker
        }
        let partitions = [("large", 100), ("small", 1)].map { (name: String, size: Int64) in
            var partition = ClusterModel.Partition(
                TopicPartition(topic: name, partition: 0), replicas: [1], bytes: size << 30)
            partition.replicaTarget = 3
            return partition
        }
        var scope = PlanScope(task)
        scope.lastGoal = .replicaCount
        return BalancePlan(ClusterModel(brokers: brokers, partitions: partitions), scope)
    }

    @Test(arguments: [(1, 1), (2, 2), (3, 3), (5, 3)])
    func `a partition grows to its target, as far as there are brokers`(brokers: Int, replicas: Int) {
        let plan = plan(capacities: Array(repeating: 1000, count: brokers))
        #expect(plan.moves.map(\.to.count) == (brokers == 1 ? [] : [replicas, replicas]))
        #expect(plan.unmet.isEmpty)
    }

    @Test func `growth fills no disk`() {
        let plan = plan(capacities: [1000, 80, 80])
        #expect(plan.moves.map(\.partition.topic) == ["small"])
        #expect(plan.unmet.first?.message.contains("enough free space") == true)
    }

    @Test func `a drain adds no replica`() {
        #expect(plan(capacities: [1000, 1000, 1000], .drain(1)).moves.map(\.to.count) == [1, 1])
    }
}
