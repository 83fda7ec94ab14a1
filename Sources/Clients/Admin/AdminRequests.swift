import Client
package import Messages
package import Vocabulary

/// The requests of topic administration, made from what people say.
package enum AdminRequests {
    /// Kafka's number for the resource type "topic".
    package static let topicResource: Int8 = 2
    package static let brokerResource: Int8 = 4
    package static let groupResource: Int8 = 32

    /// - Parameters:
    ///   - partitions: -1 leaves it to the broker's default.
    ///   - replicationFactor: -1 likewise.
    package static func createTopics(
        _ names: [String], partitions: Int32, replicationFactor: Int16,
        configs: [(name: String, value: String)],
        validateOnly: Bool, timeoutMs: Int32 = 30_000
    ) -> CreateTopicsRequest {
        var request = CreateTopicsRequest(timeoutMs: timeoutMs, validateOnly: validateOnly)
        request.topics = names.map { name in
            .init(
                name: name, numPartitions: partitions, replicationFactor: replicationFactor,
                configs: configs.map { pair in .init(name: pair.name, value: pair.value) })
        }
        return request
    }

    /// By name, in the old field and the new.
    package static func deleteTopics(_ names: [String], timeoutMs: Int32 = 30_000) -> DeleteTopicsRequest {
        DeleteTopicsRequest(topicNames: names, timeoutMs: timeoutMs)
    }

    package static func createPartitions(_ name: String, count: Int32, timeoutMs: Int32 = 30_000)
        -> CreatePartitionsRequest
    {
        let topic = CreatePartitionsRequest.CreatePartitionsTopic(name: name, count: count, assignments: nil)
        return CreatePartitionsRequest(topics: [topic], timeoutMs: timeoutMs)
    }

    /// - Parameter moves: nil replicas cancel a reassignment.
    package static func reassign(_ moves: [(topic: String, partition: Int32, replicas: [Int32]?)]) -> AlterPartitionReassignmentsRequest {
        AlterPartitionReassignmentsRequest(
            topics: Dictionary(grouping: moves, by: \.topic).sorted { $0.key < $1.key }.map { name, moves in
                .init(
                    name: name,
                    partitions: moves.map { .init(partitionIndex: $0.partition, replicas: $0.replicas) })
            })
    }

    /// All that are going on.
    package static func listReassignments() -> ListPartitionReassignmentsRequest {
        ListPartitionReassignmentsRequest(topics: nil)
    }

    package static func listReassignments(_ topic: String, _ partitions: [Int32]) -> ListPartitionReassignmentsRequest {
        let wanted = ListPartitionReassignmentsRequest.ListPartitionReassignmentsTopics(
            name: topic, partitionIndexes: partitions)
        return ListPartitionReassignmentsRequest(topics: [wanted])
    }

    /// Never creates a topic.
    /// - Parameter names: nil for all.
    package static func metadata(of names: [String]?) -> MetadataRequest {
        var request = MetadataRequest()
        // Versions before 4 cannot turn it off, which matters only for named topics.
        request.allowAutoTopicCreation = names?.isEmpty != false
        request.topics = names?.map { name in .init(name: name) }
        return request
    }

    /// - Parameter places: nil for all.
    package static func describeLogDirs(of places: [TopicPartition]?) -> DescribeLogDirsRequest {
        DescribeLogDirsRequest(
            topics: places?.byTopic.map { name, places in
                .init(topic: name, partitions: places.map(\.partition))
            })
    }

    /// Without a session or a wait. It names its topics, which versions up to 12 do.
    package static func fetch(_ offsets: [TopicPartition: Int64], partitionBytesMax: Int32) -> FetchRequest {
        var request = FetchRequest(replicaId: -1, maxWaitMs: 0, maxBytes: 8 << 20, sessionEpoch: -1)
        for (place, offset) in offsets.sorted(by: { $0.key < $1.key }) { request.add(place, from: offset, bytesMax: partitionBytesMax) }
        return request
    }

    package static func elect(_ topics: [(name: String, partitions: Int)], unclean: Bool) -> ElectLeadersRequest {
        var request = ElectLeadersRequest(electionType: unclean ? 1 : 0)
        request.topicPartitions = topics.map { topic in
            .init(topic: topic.name, partitions: Array(0..<Int32(topic.partitions)))
        }
        return request
    }

    package static func describeTopicConfigs(_ names: [String], keys: [String]? = nil) -> DescribeConfigsRequest {
        describeConfigs(topicResource, names, keys: keys)
    }

    package static func describeConfigs(_ type: Int8, _ names: [String], keys: [String]? = nil) -> DescribeConfigsRequest {
        .init(resources: names.map { .init(resourceType: type, resourceName: $0, configurationKeys: keys) })
    }

    package static func alterTopicConfigs(
        _ name: String, set: [(name: String, value: String)], delete: [String]
    ) -> IncrementalAlterConfigsRequest {
        alterConfigs(topicResource, name, set: set, delete: delete)
    }

    package static func alterGroupConfigs(_ group: String, set: [(name: String, value: String)]) -> IncrementalAlterConfigsRequest {
        alterConfigs(groupResource, group, set: set, delete: [])
    }

    static func alterShareGroupOffsets(of group: String, to offsets: [(TopicPartition, Int64)]) -> AlterShareGroupOffsetsRequest {
        var request = AlterShareGroupOffsetsRequest(groupId: group)
        request.topics = Dictionary(grouping: offsets, by: \.0.topic).sorted { $0.key < $1.key }.map { name, offsets in
            .init(
                topicName: name,
                partitions: offsets.map { .init(partitionIndex: $0.partition, startOffset: $1) })
        }
        return request
    }

    /// Sets some configurations and takes others back to their defaults, leaving the rest alone (KIP-339).
    package static func alterConfigs(
        _ type: Int8, _ name: String, set: [(name: String, value: String)], delete: [String]
    ) -> IncrementalAlterConfigsRequest {
        var configs: [IncrementalAlterConfigsRequest.AlterableConfig] = set.map { .init(name: $0, configOperation: 0, value: $1) }
        configs += delete.map { .init(name: $0, configOperation: 1, value: nil) }
        return .init(resources: [.init(resourceType: type, resourceName: name, configs: configs)])
    }
}

extension Array {
    /// For limiting the size of a request.
    package func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0..<Swift.min(count, $0 + size)]) }
    }
}
