import Messages
import Metadata

/// Creates the topics of a liveness run, and elects preferred leaders on demand.
final class LivenessAdmin: ClientDriver {
    let pauseMs = 200
    private unowned let cluster: Cluster
    private let topics: [RetainedTopic]
    private var isElecting = false

    init(topics: [RetainedTopic], cluster: Cluster) { (self.topics, self.cluster) = (topics, cluster) }

    func electPreferredLeaders(withinMs limit: Int64) {
        isElecting = true
        cluster.require("preferred leaders can be elected", withinMs: limit) {
            let isBalanced = cluster.newestImage?.partitions.values.allSatisfy { $0.leader == $0.replicas[0] }
            return isBalanced == true ? nil : cluster.standing
        }
        isElecting = false
    }

    func act(as client: KafkaClient) {
        guard client.isConnected(to: client.home) else { return }
        if let topic = topics.first(where: { $0.id == nil }) {
            TopicAdmin(cluster: cluster, replicas: 3...3).create(
                topic.name, partitions: topic.partitions.upperBound, configs: topic.configs.map { ($0, $1) },
                client,
                at: client.home)
        } else if isElecting {
            let request = ElectLeadersRequest(topicPartitions: nil, timeoutMs: 1000)
            client.ask(request, version: 2, at: client.home) { _ in }
        }
    }
}
