import Admin
import BalancePlanner
import Balancing
import Client
import Configuration
import Messages
import Metadata
import Vocabulary

/// Reads the planner's model through Kafka's admin APIs, which report no traffic.
struct ClusterSurvey {
    typealias Reassignments = [TopicPartition: (target: [BrokerID], removing: [BrokerID])]

    let connection: any AdminConnection
    let image: (() -> ClusterImage)?

    func model() throws -> ClusterModel {
        var model = try image.map { ClusterModel($0()) } ?? placement()
        model.add(try connection.retrying(reports))
        return model
    }

    func reassignments() throws -> Reassignments {
        var all: Reassignments = [:]
        for topic in try MoveOperations(connection).ongoing().topics {
            for move in topic.partitions {
                let removing = move.removingReplicas.map { BrokerID($0) }
                all[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    (move.replicas.map { BrokerID($0) }.filter { !removing.contains($0) }, removing)
            }
        }
        return all
    }

    /// The brokers that are copying a replica between their directories.
    func copyingLocally(among brokers: Set<BrokerID>) throws -> Set<BrokerID> {
        try Set(
            connection.runningBrokers.filter(brokers.contains).filter { id in
                try connection.call(AdminRequests.describeLogDirs(of: nil), to: .broker(id)).results.flatMap(
                    \.topics
                )
                .contains { $0.partitions.contains(where: \.isFutureKey) }
            })
    }

    private func placement() throws -> ClusterModel {
        // Metadata lists a moving partition's old and new replicas together, and a move may begin or end meanwhile.
        let before = try reassignments()
        let topics = try connection.call(AdminRequests.metadata(of: nil)).topics
        let moving = try before.merging(reassignments()) { $1 }
        let brokers = try connection.call(AdminRequests.describeCluster(includeFenced: true), to: .any)
            .brokers
        let partitions = topics.flatMap { topic in
            topic.partitions.map { described in
                let name = TopicPartition(topic: topic.name ?? "", partition: described.partitionIndex)
                var partition = ClusterModel.Partition(
                    name, replicas: moving[name]?.target ?? described.replicaNodes.map { BrokerID($0) })
                (partition.isMoving, partition.removing) = (moving[name] != nil, moving[name]?.removing ?? [])
                partition.hasLeader = described.leaderId >= 0
                for id in partition.replicas where !described.isrNodes.contains(id.value) {
                    partition.outOfSync[id] =
                        described.offlineReplicas.contains(id.value) ? .offline : .behind
                }
                return partition
            }
        }
        return ClusterModel(
            brokers: brokers.map {
                ClusterModel.Broker(id: BrokerID($0.brokerId), rack: $0.rack, isRunning: !$0.isFenced)
            }.sorted { $0.id < $1.id },
            partitions: partitions.sorted { $0.name < $1.name })
    }

    private func reports() throws -> [BrokerID: DescribeLoadResponse] {
        var reports: [BrokerID: DescribeLoadResponse] = [:]
        for (id, response) in try connection.callAll(AdminRequests.describeLogDirs(of: nil)) {
            // The defaults apply to Kafka, and to a caller who may not describe configs.
            let configs = try connection.call(
                AdminRequests.describeConfigs(AdminRequests.brokerResource, ["\(id)"]), to: .broker(id)
            )
            .results.flatMap(\.configs)
            var report = DescribeLoadResponse(limits: { setting in
                setting.value(from: configs.first { $0.name == setting.name }?.value)
            })
            report.directories = response.results.filter { $0.errorCode == 0 }.map {
                .init(
                    path: $0.logDir, usableBytes: $0.usableBytes, isCordoned: $0.isCordoned,
                    topics: $0.topics.map(Self.load))
            }
            reports[id] = report
        }
        return reports
    }

    private static func load(of topic: DescribeLogDirsResponse.DescribeLogDirsTopic)
        -> DescribeLoadResponse.TopicLoad
    {
        .init(
            name: topic.name,
            partitions: topic.partitions.filter { !$0.isFutureKey }.map {
                .init(index: $0.partitionIndex, bytes: max(0, $0.partitionSize), isTiered: $0.remoteBytes > 0)
            })
    }
}
