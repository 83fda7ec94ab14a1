import BalancePlanner
import Metadata
import Vocabulary

let gigabyte: Int64 = 1_000_000_000

extension ClusterModel {
    /// Brokers 1, 2 and so on, with one topic.
    /// - Parameter racks: a letter for each broker, or a dash for none.
    init(racks: String, _ layout: [[BrokerID]], gigabytes: [Int64]? = nil) {
        self.init(
            brokers: racks.enumerated().map { index, rack in
                Broker(
                    id: BrokerID(Int32(index + 1)), rack: rack == "-" ? nil : "\(rack)",
                    directories: [Directory(path: "/a", capacity: nil)])
            },
            partitions: layout.enumerated().map {
                Partition(
                    TopicPartition(topic: "t", partition: Int32($0)), replicas: $1,
                    bytes: (gigabytes?[$0] ?? 1) * gigabyte)
            })
    }

    /// Three unequal racks with a replica in each, which have just got new brokers. One of those has a small disk.
    static func grown(seed: UInt64, topics: Int = 16, rackSize: ClosedRange<Int> = 1...3) -> ClusterModel {
        var random = SeededGenerator(seed: seed)
        let old = "abc".map { String(repeating: $0, count: Int.random(in: rackSize, using: &random)) }
            .joined()
        let new = (0...rackSize.upperBound / 3 + Int(seed % 2)).map { _ in
            "abc".randomElement(using: &random)!
        }
        var model = ClusterModel(racks: old + new, [])
        let racks = ["a", "b", "c"].map { rack in
            model.brokers.prefix(old.count).filter { $0.rack == rack }.map(\.id)
        }
        model.addTopics(topics, partitionsMax: 8 * rackSize.upperBound, using: &random) { index, _, random in
            racks.map { $0[index % $0.count] }.shuffled(using: &random)
        }
        let share = model.partitions.reduce(0) { $0 + $1.bytes } / Int64(rackSize.upperBound + 1)
        model.brokers[old.count].directories = [Directory(path: "/a", capacity: share)]
        return model
    }

    /// Any racks, replication factors and directories, with the replicas placed at random.
    static func disordered(seed: UInt64) -> ClusterModel {
        var random = SeededGenerator(seed: seed)
        let names = ["-", "ab", "abc", "abcd"][Int(seed % 4)]
        var model = ClusterModel(
            racks: String(
                (0..<Int.random(in: 4...8, using: &random)).map { _ in names.randomElement(using: &random)! }),
            [])
        let ids = model.brokers.map(\.id)
        model.addTopics(9, partitionsMax: 16, using: &random) { _, topic, random in
            Array(ids.shuffled(using: &random).prefix(1 + topic % 3))
        }
        let total = model.partitions.reduce(0) { $0 + $1.bytes }
        for index in ids.indices where index % 3 == 0 {
            model.brokers[index].directories = [
                Directory(path: "/a", capacity: total / 5), Directory(path: "/b", capacity: 2 * total),
            ]
        }
        return model
    }

    private mutating func addTopics(
        _ count: Int, partitionsMax: Int, using random: inout SeededGenerator,
        place: (_ index: Int, _ topic: Int, inout SeededGenerator) -> [BrokerID]
    ) {
        for topic in 0..<count {
            let (name, size) = ("t\(topic)", gigabyte << Int.random(in: 0...5, using: &random))
            let rate = Int64(50_000) << Int.random(in: 0...4, using: &random)
            for index in 0..<Int32.random(in: 1...Int32(partitionsMax), using: &random) {
                var partition = Partition(
                    TopicPartition(topic: name, partition: index),
                    replicas: place(partitions.count, topic, &random),
                    bytes: Int64.random(in: size / 2...size * 2, using: &random))
                partition.bytesPerSecond = rate
                partitions.append(partition)
            }
        }
    }

    func plan(_ task: BalanceTask = .rebalance) -> BalancePlan { BalancePlan(self, PlanScope(task)) }

    func after(_ plan: BalancePlan) -> ClusterModel {
        var model = self
        model.begin(plan.moves)
        for index in partitions.indices {
            (model.partitions[index].isMoving, model.partitions[index].removing) = (false, [])
        }
        return model
    }

    func bytes(on id: BrokerID) -> Int64 {
        partitions.reduce(0) { $1.replicas.contains(id) ? $0 + $1.bytes : $0 }
    }

    func traffic(ledBy id: BrokerID) -> Int64 {
        partitions.reduce(0) { $1.replicas[0] == id ? $0 + $1.bytesPerSecond : $0 }
    }

    func rackCount(of ids: [BrokerID]) -> Int {
        Set(ids.map { brokers[Int($0.value) - 1].rack ?? "\($0)" }).count
    }

    /// For `grown`: each broker's bytes if partitions could be cut to any size.
    var idealBytes: [BrokerID: Int64] {
        var ideal: [BrokerID: Int64] = [:]
        for rack in Dictionary(grouping: brokers, by: \.rack).values {
            var rest = partitions.reduce(0) { $0 + $1.bytes }
            let limits = rack.map { (id: $0.id, bytes: ($0.directories[0].capacity ?? .max) / 100 * 80) }
            for (index, limit) in limits.sorted(by: { $0.bytes < $1.bytes }).enumerated() {
                ideal[limit.id] = min(limit.bytes, rest / Int64(rack.count - index))
                rest -= ideal[limit.id]!
            }
        }
        return ideal
    }
}
