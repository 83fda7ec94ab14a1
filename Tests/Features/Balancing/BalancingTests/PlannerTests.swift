import BalancePlanner
import Balancing
import Metadata
import TestSeeds
import Testing
import Vocabulary

struct PlannerTests {
    @Test(arguments: someSeeds(of: UInt64(1)...12))
    func `a grown cluster gets close to the best balance, with little more than the necessary bytes`(
        seed: UInt64
    ) {
        let model = ClusterModel.grown(seed: seed)
        let (plan, ideal) = (model.plan(), model.idealBytes)
        let result = model.after(plan)
        for (id, bytes) in ideal { #expect(result.bytes(on: id) <= bytes * 11 / 10) }
        #expect(plan.bytes <= ideal.reduce(0) { $0 + max(0, $1.value - model.bytes(on: $1.key)) } * 13 / 10)
        let traffic = model.brokers.map { result.traffic(ledBy: $0.id) }
        #expect(traffic.max()! <= traffic.reduce(0, +) / Int64(traffic.count) * 11 / 10)
        #expect(result.plan().moves.isEmpty)
    }

    @Test(arguments: someSeeds(of: UInt64(1)...16))
    func `any placement is repaired by one plan`(seed: UInt64) {
        let model = ClusterModel.disordered(seed: seed)
        let result = model.after(model.plan())
        let racks = model.rackCount(of: model.brokers.map(\.id))
        for (old, new) in zip(model.partitions, result.partitions) {
            #expect(Set(new.replicas).count == old.replicas.count)
            #expect(result.rackCount(of: new.replicas) == min(racks, old.replicas.count))
        }
        for broker in result.brokers {
            let first = result.partitions.filter {
                $0.replicas.contains(broker.id) && $0[directoryOn: broker.id] == 0
            }
            #expect(first.reduce(0) { $0 + $1.bytes } <= (broker.directories[0].capacity ?? .max) / 100 * 85)
        }
        #expect(result.plan().moves.isEmpty)
    }

    @Test func `a new broker gets its share of each topic`() {
        var model = ClusterModel(racks: "--", Array(repeating: [1], count: 12))
        model.partitions += (0..<12).map { .init(TopicPartition(topic: "u", partition: $0), replicas: [1]) }
        #expect(
            Dictionary(grouping: model.plan().moves, by: \.partition.topic).mapValues(\.count) == [
                "t": 6, "u": 6,
            ])
    }

    @Test func `empty topics of one partition are spread too`() {
        var model = ClusterModel(racks: "---", [])
        model.partitions = (0..<12).map {
            .init(TopicPartition(topic: "t\($0)", partition: 0), replicas: [1])
        }
        #expect(Dictionary(grouping: model.plan().moves, by: \.to).mapValues(\.count) == [[2]: 4, [3]: 4])
    }

    @Test func `a small disk gets what fits, and the plan says so`() {
        var model = ClusterModel(racks: "--", Array(repeating: [1], count: 16))
        model.brokers[1].directories = [.init(path: "/a", capacity: 4 * gigabyte)]
        #expect(model.plan().moves.count == 3)
        #expect(model.plan().unmet.map(\.goal) == [.topicSpread, .bytes])
        #expect(
            model.plan(.drain(1)).unmet.map(\.message) == [
                "t-3 and 12 more partitions cannot leave broker 1: no eligible broker has enough free space"
            ])
    }

    /// Four brokers, and partitions of 1 GB that each lack one of them.
    private func filled(percent: Int64) -> ClusterModel {
        let ids: [BrokerID] = [1, 2, 3, 4]
        var model = ClusterModel(racks: "----", (0..<40).map { index in ids.filter { $0 != ids[index % 4] } })
        for index in ids.indices {
            model.brokers[index].directories = [.init(path: "/a", capacity: 3000 * gigabyte / percent)]
            model.brokers[index].directories[0].storedBytes = 30 * gigabyte
        }
        return model
    }

    @Test(arguments: [BalanceTask.automatic, .drain(4)])
    func `a repair stops at the disk limit, and says so`(task: BalanceTask) {
        var (model, scope) = (filled(percent: 75), PlanScope(task))
        model.brokers[3].isRunning = false
        (scope.leaving, scope.lastGoal) = ([4], .diskCapacity)
        let plan = BalancePlan(model, scope)
        // 85 % of 40 GB.
        #expect([1, 2, 3].map(model.after(plan).bytes(on:)) == Array(repeating: 34 * gigabyte, count: 3))
        #expect(plan.unmet.map(\.lacksSpace) == [true])
    }

    @Test func `copies in progress count against the limit, and so do the replicas that have yet to leave`() {
        var model = ClusterModel(racks: "---", [[1], [2], [1]], gigabytes: [4, 4, 1])
        model.brokers[1].directories = [.init(path: "/a", capacity: 10 * gigabyte)]
        model.brokers[1].directories[0].storedBytes = 4 * gigabyte
        model.brokers[2].directories[0].isCordoned = true
        #expect(model.plan(.drain(1)).moves.count == 1)
        model.begin(
            [(0, 1, 2), (1, 2, 3)].map { (index: Int, from: BrokerID, to: BrokerID) in
                ReplicaMove(model.partitions[index].name, from: [from], to: [to], bytes: 0, goal: .bytes)
            })
        #expect(model.plan(.drain(1)).moves.isEmpty)
    }

    @Test func `scarce space goes to the partition with the fewest copies`() {
        var model = ClusterModel(racks: "----", [[1, 2, 3], [1, 2]], gigabytes: [5, 4])
        model.brokers[2].directories[0].isCordoned = true
        model.brokers[3].directories = [.init(path: "/a", capacity: 10 * gigabyte)]
        #expect(model.plan(.drain(1)).moves.map(\.to) == [[4, 2]])
    }

    @Test(arguments: [(60, false), (75, true)])
    func `a loss that would not fit is known beforehand`(percent: Int64, isReported: Bool) {
        #expect((filled(percent: percent).unrepairableLoss(diskMaxPercent: 85) != nil) == isReported)
    }

    @Test func `a full directory is relieved within its broker`() {
        var model = ClusterModel(racks: "-", Array(repeating: [1], count: 9))
        model.brokers[0].directories = ["/a", "/b"].map { .init(path: $0, capacity: 10 * gigabyte) }
        #expect(model.plan().moves.map(\.directories) == [[1: "/b"]])
    }

    @Test func `large partitions are exchanged for small ones, unless the gain is small`() {
        let model = ClusterModel(racks: "--", [[1], [1], [2], [2]], gigabytes: [100, 100, 1, 1])
        #expect(model.after(model.plan()).bytes(on: 1) == 101 * gigabyte)
        #expect(
            ClusterModel(racks: "--", [[1], [1], [2], [2]], gigabytes: [100, 100, 95, 95]).plan().moves
                .isEmpty)
    }

    @Test func `a tiered partition moves before a local one`() {
        var model = ClusterModel(racks: "--", [])
        model.partitions = (0..<3).map {
            .init(TopicPartition(topic: "t\($0)", partition: 0), replicas: [1], bytes: gigabyte)
        }
        model.partitions[1].isTiered = true
        #expect(model.plan().moves.map(\.partition.topic) == ["t1"])
    }

    @Test func `busy leaders are spread without a copy`() {
        var model = ClusterModel(racks: "--", [[1, 2], [1, 2], [2, 1], [2, 1]])
        for index in 0..<2 { model.partitions[index].bytesPerSecond = 50_000_000 }
        #expect(model.plan().bytes == 0 && model.after(model.plan()).traffic(ledBy: 2) == 50_000_000)
    }

    @Test func `a drain moves only that broker's replicas, and keeps racks if it can`() {
        let model = ClusterModel(racks: "abca", [[1, 2, 3], [4, 2, 3], [1, 2, 3, 4], []])
        #expect(model.plan(.drain(1)).moves.map(\.to) == [[4, 2, 3]])
        #expect(model.plan(.drain(3)).moves.map(\.to) == [[1, 2, 4], [4, 2, 1]])
        #expect(
            model.plan(.drain(1)).unmet.map(\.message) == [
                "t-2 cannot leave broker 1: every eligible broker already has a replica"
            ])
    }

    @Test func `a cordoned rack gets nothing, and is named as the cause`() {
        var model = ClusterModel(racks: "aab", [[1, 2]])
        model.brokers[2].directories[0].isCordoned = true
        #expect(model.plan().moves.isEmpty && model.plan().unmet.map(\.goal) == [.racks])
    }

    @Test func `only a drain moves a pinned topic, and it waits for other reassignments`() {
        var model = ClusterModel(racks: "--", [[1], [1]])
        (model.partitions[0].isPinned, model.partitions[1].isMoving) = (true, true)
        #expect(model.plan().moves.isEmpty)
        #expect(
            model.plan(.drain(1)).moves.map(\.partition.partition) == [0] && model.plan(.drain(1)).mustWait)
    }

    @Test(arguments: [ClusterModel.Lag.behind, .blocked, .offline])
    func `a drain redirects a reassignment whose target cannot catch up`(lag: ClusterModel.Lag) {
        var model = ClusterModel(racks: "---", [[1, 2]])
        (model.partitions[0].isMoving, model.partitions[0].outOfSync) = (true, [2: lag])
        #expect(model.plan(.drain(2)).moves.map { Set($0.to) } == (lag == .behind ? [] : [[1, 3]]))
    }

    @Test(arguments: [ClusterModel.Lag.behind, .offline])
    func `an offline replica fills no working directory`(lag: ClusterModel.Lag) {
        var model = ClusterModel(racks: "--", [[1, 2]])
        model.brokers[1].directories = [ClusterModel.Directory(path: "/small", capacity: 1000)]
        (model.partitions[0].bytes, model.partitions[0].outOfSync) = (2000, [2: lag])
        model.add([:])
        #expect(model.plan().unmet.map(\.goal) == (lag == .offline ? [] : [.diskCapacity]))
    }

    @Test(arguments: [(1, 3), (3, 2), (4, 1), (2, 5)])
    func `a new replication factor keeps the leaders and spreads the replicas`(from: Int, to: Int) {
        let layout: [[BrokerID]] = (0..<20).map { index in
            (0..<from).map { BrokerID(Int32((index + $0) % 5 + 1)) }
        }
        let planned = ClusterModel(racks: "-----", layout).plan(.replicationFactor(topic: "t", Int32(to)))
            .moves.map(\.to)
        #expect(planned.map(\.first) == layout.map(\.first))
        for (old, new) in zip(layout, planned) {
            #expect(Set(new).count == to && Set(old).intersection(new).count == min(from, to))
        }
        for id: Int32 in 1...5 { #expect(abs(planned.count { $0.contains(BrokerID(id)) } - 4 * to) <= 1) }
    }

    @Test(arguments: [BrokerID(1), 2, 3])
    func `a lower replication factor removes the replica that is out of sync`(id: BrokerID) {
        var model = ClusterModel(racks: "---", [[1, 2, 3]])
        model.partitions[0].outOfSync = [id: id == 1 ? .offline : .behind]
        let kept = model.plan(.replicationFactor(topic: "t", 2)).moves.map { Set($0.to) }
        #expect(kept == [Set<BrokerID>([1, 2, 3]).subtracting([id])])
    }

    @Test func `a new replication factor respects racks and cordons`() {
        let two = BalanceTask.replicationFactor(topic: "t", 2)
        #expect(
            ClusterModel(racks: "aab", [[1], [3], [1, 2, 3]]).plan(two).moves.map(\.to) == [
                [1, 3], [3, 2], [1, 3],
            ])
        var model = ClusterModel(racks: "aab", [[1, 2, 3]])
        model.partitions[0].outOfSync = [3: .behind]
        #expect(model.plan(two).moves.map(\.to) == [[1, 3]])
        model = ClusterModel(racks: "---", [[1, 2, 3]])
        model.brokers[0].directories[0].isCordoned = true
        #expect(model.plan(two).moves.map(\.to) == [[2, 3]])
        #expect(model.plan(.replicationFactor(topic: "t", .max)).unmet.map(\.goal) == [.replicaCount])
    }
}
