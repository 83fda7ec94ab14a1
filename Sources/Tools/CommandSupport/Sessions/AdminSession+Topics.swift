package import Admin
import Client
import Messages
import Vocabulary

extension MetadataConnection {
    /// The first option for a new topic that the existing one does not match.
    package func unmetOption(
        of topic: String, partitions: Int32?, replicationFactor: Int16?, configs: [ConfigPair]
    ) throws -> String? {
        let existing: [ClusterView.Partition] = try refresh(topics: [topic]).topics[topic]?.partitions ?? []
        // Another run has just created it, and this broker does not know it yet.
        if existing.isEmpty { return nil }
        if let partitions, existing.count != partitions { return "--partitions \(partitions)" }
        if let replicationFactor, existing.contains(where: { $0.replicas.count < replicationFactor }) {
            return "--replication-factor \(replicationFactor)"
        }
        if configs.isEmpty { return nil }
        let described: [DescribeConfigsResponse.DescribeConfigsResourceResult] = try self.configs(
            AdminRequests.topicResource, topic)
        return configs.first { pair in !described.contains { $0.name == pair.name && pair.matches($0.value) }
        }
        .map { "--config \($0.name)=\($0.value)" }
    }
}
