import Client
package import Messages
import Vocabulary

extension AdminConnection {
    /// Creates a topic that stands in for another one, such as its copy or its dead-letter topic.
    ///
    /// It gets the other's `replicas` where that is more than the cluster's default, as far as there are brokers.
    /// Otherwise the factor stays unset, so that the topic grows with the cluster.
    package func createTopic(
        _ name: String, partitions: Int32, replicasAtLeast replicas: Int16,
        configs: [(name: String, value: String)], validateOnly: Bool
    ) throws -> CreateTopicsResponse.CreatableTopicResult? {
        func create(_ factor: Int16, validateOnly: Bool) throws -> CreateTopicsResponse.CreatableTopicResult?
        {
            let request = AdminRequests.createTopics(
                [name], partitions: partitions, replicationFactor: factor, configs: configs,
                validateOnly: validateOnly)
            return try call(request).topics.first
        }
        // A refusal reports no factor, and nor does a broker to a client that may not describe configs.
        let standard: Int16 = max(0, try create(-1, validateOnly: true)?.replicationFactor ?? 0)
        for factor in stride(from: replicas, to: standard, by: -1) {
            let result = try create(factor, validateOnly: validateOnly)
            if result?.errorCode != ErrorCode.invalidReplicationFactor.rawValue { return result }
        }
        return try create(-1, validateOnly: validateOnly)
    }
}
