package import BalancePlanner
import Configuration
import HashTreeCollections
package import Messages
package import Metadata
package import Vocabulary

extension ClusterModel {
    /// Without sizes, traffic and directories, which `add` supplies.
    package init(_ image: ClusterImage) {
        let brokers = image.brokersByID.map { Broker(id: $0.id, rack: $0.rack, isRunning: $0.isActive) }
        self.init(brokers: brokers, partitions: [])
        for topic in image.topicsByName {
            let isPinned = BalancerProperties.pinned.value(
                from: image.config(.topic(topic.name))[BalancerProperties.pinned.name])
            for (index, state) in image.partitions(of: topic).enumerated() {
                var partition = Partition(
                    TopicPartition(topic: topic.name, partition: Int32(index)), replicas: state.targetReplicas
                )
                (partition.isMoving, partition.adding) = (
                    state.isMoving, state.adding.filter { !state.isr.contains($0) }
                )
                for id in partition.replicas where !state.isr.contains(id) {
                    partition.outOfSync[id] = Self.lag(on: id, state, in: image)
                }
                (partition.removing, partition.hasLeader, partition.isPinned) = (
                    state.removing, state.leader != .none, isPinned
                )
                partition.replicaTarget = Int(image.replicaTargets[topic.id] ?? 0)
                partitions.append(partition)
            }
        }
    }

    package init(_ image: ClusterImage, _ reports: [BrokerID: DescribeLoadResponse]) {
        self.init(image)
        add(reports)
        // A replica that is moving between directories is still reported in the old one.
        begin(image.balancer.moves.filter { image.partition($0.partition)?.targetReplicas == $0.to })
    }

    private static func lag(on id: BrokerID, _ state: PartitionState, in image: ClusterImage) -> Lag {
        guard let broker = image.brokers[id], let directory = state.directory(on: id) else { return .behind }
        if !broker.has(directory) { return .offline }
        return broker.fullDirectories.contains(directory) || image.demotions[id]?.impairsService == true
            ? .blocked : .behind
    }

    /// A broker without a report gets no replicas. Each topic's partitions must be in order, without gaps.
    package mutating func add(_ reports: [BrokerID: DescribeLoadResponse]) {
        var ranges: [ExactText: Range<Int>] = [:]
        var end = partitions.count
        for index in partitions.indices.reversed() where partitions[index].name.partition == 0 {
            (ranges[partitions[index].name.topic.exact], end) = (index..<end, index)
        }
        for (index, broker) in brokers.enumerated() {
            guard let report = reports[broker.id] else { continue }
            for (number, reported) in report.directories.enumerated() {
                let loads = reported.topics.flatMap {
                    add($0, at: ranges[$0.name.exact] ?? 0..<0, on: broker.id, number)
                }
                let stored = loads.reduce(0) { $0 + $1.bytes }
                let capacity = max(0, stored + min(reported.usableBytes, .max / 2) - report.minFreeBytes)
                var directory = Directory(
                    path: reported.path, capacity: reported.usableBytes < 0 ? nil : capacity)
                (directory.storedBytes, directory.reserve, directory.isCordoned) = (
                    loads.reduce(0) { $0 + max($1.bytes, $1.peakBytes) }, report.reservedBytes,
                    reported.isCordoned
                )
                brokers[index].directories.append(directory)
            }
        }
        setOfflineReplicasApart()
    }

    /// No report has them, so they would count towards their broker's first working directory.
    private mutating func setOfflineReplicasApart() {
        var failed = Directory(path: "", capacity: nil)
        failed.isCordoned = true
        for index in partitions.indices {
            for case (let id, .offline) in partitions[index].outOfSync {
                guard let broker = brokers.firstIndex(where: { $0.id == id }),
                    let last = brokers[broker].directories.last
                else { continue }
                if last.path != failed.path { brokers[broker].directories.append(failed) }
                partitions[index][directoryOn: id] = brokers[broker].directories.count - 1
            }
        }
    }

    /// - Returns: the replicas that the model knows.
    private mutating func add(
        _ topic: DescribeLoadResponse.TopicLoad, at range: Range<Int>, on broker: BrokerID, _ directory: Int
    ) -> [DescribeLoadResponse.PartitionLoad] {
        var known: [DescribeLoadResponse.PartitionLoad] = []
        for load in topic.partitions {
            guard case let index = range.lowerBound + Int(load.index), range.contains(index) else { continue }
            known.append(load)
            partitions[index].peakBytes = max(partitions[index].peakBytes, load.peakBytes)
            if load.observedSeconds > partitions[index].mean?.seconds ?? 0 {
                partitions[index].mean = (load.meanBytesPerSecond, load.observedSeconds)
            }
            partitions[index].bytes = max(partitions[index].bytes, load.bytes)
            partitions[index].bytesPerSecond = max(partitions[index].bytesPerSecond, load.bytesPerSecond)
            if load.isTiered, !TopicName.isInternal(topic.name) { partitions[index].isTiered = true }
            partitions[index][directoryOn: broker] = directory
        }
        return known
    }
}
