import Metadata
import Vocabulary

/// Creates the compacted topics, deletes their records, and moves their replicas and leaders.
final class CompactionAdmin: ClientDriver {
    private unowned let cluster: Cluster
    private let models: [PartitionModel]
    private let options: CompactionOptions
    private let admin: TopicAdmin

    private var world: World { cluster.world }

    init(models: [PartitionModel], cluster: Cluster, options: CompactionOptions) {
        self.models = models
        self.cluster = cluster
        self.options = options
        admin = TopicAdmin(cluster: cluster, replicas: options.replicas)
    }

    var pauseMs: Int { isSetUp ? options.adminPauseMs : 30 }

    var isSetUp: Bool { missingTopic == nil }

    private var missingTopic: CompactionOptions.Policy? {
        options.policies.first { cluster.state(of: $0.topic) == nil }
    }

    func act(as client: KafkaClient) {
        let servers = client.servers.filter(client.isConnected)
        guard let server = servers.randomElement(using: &world.workload) else { return }
        if let policy = missingTopic {
            return admin.create(policy.topic, configs: options.topicConfigs(policy), client, at: server)
        }
        guard !client.isSteady, let model = models.randomElement(using: &world.workload) else { return }
        let topic = model.policy.topic
        switch Int.random(in: 0..<8, using: &world.workload) {
        case 0..<2: if options.reassigns { admin.reassign(topic, client, at: server) }
        case 2..<5: admin.moveLog(of: topic, client, at: server)
        case 5: admin.electPreferredLeader(of: topic, client, at: server)
        default:
            if let model = models.first(where: { $0.policy == .compactDelete }) {
                deleteRecords(model, client)
            }
        }
    }

    private func deleteRecords(_ model: PartitionModel, _ client: KafkaClient) {
        // Most deletions are small, to leave work for compaction and retention.
        let known = model.undeletedOffsets
        let candidates = world.workload.once(in: 4) ? known.suffix(12) : known.prefix(known.count / 2)
        guard let last = candidates.randomElement(using: &world.workload) else { return }
        let isSent = admin.deleteRecords(of: model.policy.topic, before: last + 1, client) { start in
            model.didDelete(before: max(last + 1, start))
        }
        if isSent { model.willDelete(before: last + 1) }
    }
}
