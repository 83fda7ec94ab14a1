package import Admin
import Client
package import Messages
import Metadata
package import Vocabulary

/// The brokers and partitions that a drain or a rebalance is planned from.
package struct ClusterSurvey {
    package typealias Broker = (id: BrokerID, rack: String?, isFenced: Bool)

    package let brokers: [Broker]
    package let partitions: [BalancePlan.Partition]
    /// The topics with uploaded records.
    package let tiered: Set<String>
    private let eligible: Set<BrokerID>

    /// - Parameters:
    ///   - replicas: as they will be after the reassignments in progress.
    ///   - directories: a broker without an entry gets no replicas.
    package init(
        brokers: [Broker], replicas: [(TopicPartition, [BrokerID])],
        directories: [BrokerID: DescribeLogDirsResponse]
    ) {
        let logs = directories.values.flatMap(\.replicas)
        let sizes = Dictionary(logs.map { ($0, max(0, $1.partitionSize)) }, uniquingKeysWith: max)
        self.brokers = brokers
        eligible = Set(directories.filter(\.value.acceptsReplicas).keys)
        tiered = Set(logs.filter { $1.remoteBytes > 0 && !TopicName.isInternal($0.topic) }.map(\.place.topic))
        partitions = replicas.map { place, replicas in
            let name = PartitionName(topic: place.topic, partition: place.partition)
            return BalancePlan.Partition(name, replicas: replicas, bytes: sizes[place] ?? 0)
        }
    }

    package init(_ connection: any MetadataConnection) throws {
        let view = try connection.refresh(topics: nil)
        let directories = try connection.callAll(AdminRequests.describeLogDirs(of: nil))
        let brokers = try connection.call(AdminRequests.describeCluster(includeFenced: true), to: .any)
            .brokers
        // A move may have begun since the metadata was read, so its replicas come from the same response.
        var targets: [TopicPartition: [Int32]] = [:]
        for topic in try MoveOperations(connection).ongoing().topics {
            for move in topic.partitions {
                targets[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    move.replicas.filter { !move.removingReplicas.contains($0) }
            }
        }
        let replicas = view.sortedTopics.flatMap { view.partitions(of: $0.name) }.map { place in
            (place, (targets[place] ?? view[place]!.replicas).map { BrokerID($0) })
        }
        self.init(
            brokers: brokers.map { (BrokerID($0.brokerId), $0.rack, $0.isFenced) }, replicas: replicas,
            directories: Dictionary(uniqueKeysWithValues: directories.map { ($0, $1) }))
    }

    package func candidates(leaving: BrokerID?) -> [BalancePlan.Broker] {
        brokers.map { id, rack, isFenced in
            BalancePlan.Broker(
                id: id, rack: rack, leaves: id == leaving, isCordoned: isFenced || !eligible.contains(id))
        }
    }

    package func plan(draining id: BrokerID) -> BalancePlan {
        BalancePlan(brokers: candidates(leaving: id), partitions: partitions, evensOut: false)
    }
}
