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
        var request = CreateTopicsRequest()
        request.timeoutMs = timeoutMs
        request.validateOnly = validateOnly
        request.topics = names.map { name in
            var topic = CreateTopicsRequest.CreatableTopic()
            topic.name = name
            topic.numPartitions = partitions
            topic.replicationFactor = replicationFactor
            topic.configs = configs.map { pair in
                var config = CreateTopicsRequest.CreatableTopicConfig()
                config.name = pair.name
                config.value = pair.value
                return config
            }
            return topic
        }
        return request
    }

    /// By name, in the old field and the new.
    package static func deleteTopics(_ names: [String], timeoutMs: Int32 = 30_000) -> DeleteTopicsRequest {
        var request = DeleteTopicsRequest()
        request.timeoutMs = timeoutMs
        request.topicNames = names
        return request
    }

    package static func createPartitions(_ name: String, count: Int32, timeoutMs: Int32 = 30_000)
        -> CreatePartitionsRequest
    {
        var topic = CreatePartitionsRequest.CreatePartitionsTopic()
        topic.name = name
        topic.count = count
        topic.assignments = nil
        var request = CreatePartitionsRequest()
        request.topics = [topic]
        request.timeoutMs = timeoutMs
        return request
    }

    /// - Parameter moves: nil replicas cancel a reassignment.
    package static func reassign(_ moves: [(topic: String, partition: Int32, replicas: [Int32]?)]) -> AlterPartitionReassignmentsRequest {
        var request = AlterPartitionReassignmentsRequest()
        request.topics = Dictionary(grouping: moves, by: \.topic).sorted { $0.key < $1.key }.map { name, moves in
            var topic = AlterPartitionReassignmentsRequest.ReassignableTopic()
            topic.name = name
            topic.partitions = moves.map { move in
                var partition = AlterPartitionReassignmentsRequest.ReassignablePartition()
                (partition.partitionIndex, partition.replicas) = (move.partition, move.replicas)
                return partition
            }
            return topic
        }
        return request
    }

    /// All that are going on.
    package static func listReassignments() -> ListPartitionReassignmentsRequest {
        var request = ListPartitionReassignmentsRequest()
        request.topics = nil
        return request
    }

    package static func listReassignments(_ topic: String, _ partitions: [Int32]) -> ListPartitionReassignmentsRequest {
        var wanted = ListPartitionReassignmentsRequest.ListPartitionReassignmentsTopics()
        wanted.name = topic
        wanted.partitionIndexes = partitions
        var request = ListPartitionReassignmentsRequest()
        request.topics = [wanted]
        return request
    }

    /// Never creates a topic.
    /// - Parameter names: nil for all.
    package static func metadata(of names: [String]?) -> MetadataRequest {
        var request = MetadataRequest()
        // Versions before 4 cannot turn it off, which matters only for named topics.
        request.allowAutoTopicCreation = names?.isEmpty != false
        request.topics = names?.map { name in
            var topic = MetadataRequest.MetadataRequestTopic()
            topic.name = name
            return topic
        }
        return request
    }

    /// - Parameter places: nil for all.
    package static func describeLogDirs(of places: [TopicPartition]?) -> DescribeLogDirsRequest {
        var request = DescribeLogDirsRequest()
        request.topics = places?.byTopic.map { name, places in
            var topic = DescribeLogDirsRequest.DescribableLogDirTopic()
            (topic.topic, topic.partitions) = (name, places.map(\.partition))
            return topic
        }
        return request
    }

    /// Without a session or a wait. It names its topics, which versions up to 12 do.
    package static func fetch(_ offsets: [TopicPartition: Int64], partitionBytesMax: Int32) -> FetchRequest {
        var request = FetchRequest()
        (request.replicaId, request.sessionEpoch, request.maxWaitMs, request.maxBytes) = (-1, -1, 0, 8 << 20)
        for (place, offset) in offsets.sorted(by: { $0.key < $1.key }) { request.add(place, from: offset, bytesMax: partitionBytesMax) }
        return request
    }

    package static func elect(_ topics: [(name: String, partitions: Int)], unclean: Bool) -> ElectLeadersRequest {
        var request = ElectLeadersRequest()
        request.electionType = unclean ? 1 : 0
        request.topicPartitions = topics.map { topic in
            var wanted = ElectLeadersRequest.TopicPartitions()
            wanted.topic = topic.name
            wanted.partitions = Array(0..<Int32(topic.partitions))
            return wanted
        }
        return request
    }

    package static func describeTopicConfigs(_ names: [String], keys: [String]? = nil) -> DescribeConfigsRequest {
        describeConfigs(topicResource, names, keys: keys)
    }

    package static func describeConfigs(_ type: Int8, _ names: [String], keys: [String]? = nil) -> DescribeConfigsRequest {
        var request = DescribeConfigsRequest()
        request.resources = names.map { name in
            var resource = DescribeConfigsRequest.DescribeConfigsResource()
            resource.resourceType = type
            resource.resourceName = name
            resource.configurationKeys = keys
            return resource
        }
        return request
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
        var request = AlterShareGroupOffsetsRequest()
        request.groupId = group
        request.topics = Dictionary(grouping: offsets, by: \.0.topic).sorted { $0.key < $1.key }.map { name, offsets in
            var topic = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic()
            topic.topicName = name
            topic.partitions = offsets.map {
                var partition = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition()
                (partition.partitionIndex, partition.startOffset) = ($0.partition, $1)
                return partition
            }
            return topic
        }
        return request
    }

    /// Sets some configurations and takes others back to their defaults, leaving the rest alone (KIP-339).
    package static func alterConfigs(
        _ type: Int8, _ name: String, set: [(name: String, value: String)], delete: [String]
    ) -> IncrementalAlterConfigsRequest {
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        resource.resourceType = type
        resource.resourceName = name
        for pair in set { resource.configs.append(change(pair.name, operation: 0, pair.value)) }
        for key in delete { resource.configs.append(change(key, operation: 1, nil)) }
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        return request
    }

    private static func change(
        _ name: String, operation: Int8, _ value: String?
    ) -> IncrementalAlterConfigsRequest.AlterableConfig {
        var config = IncrementalAlterConfigsRequest.AlterableConfig()
        config.name = name
        config.configOperation = operation
        config.value = value
        return config
    }
}

extension Array {
    /// For limiting the size of a request.
    package func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0..<Swift.min(count, $0 + size)]) }
    }
}
