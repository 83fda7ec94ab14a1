import Messages
import Metadata
import SimulatedDisk
import Vocabulary
import Wire

/// Creates the compacted topics, deletes their records, and moves their replicas and leaders.
final class CompactionAdmin: ClientDriver {
    private unowned let cluster: Cluster
    private let models: [PartitionModel]
    private let options: CompactionOptions

    private var world: World { cluster.world }

    init(models: [PartitionModel], cluster: Cluster, options: CompactionOptions) {
        self.models = models
        self.cluster = cluster
        self.options = options
    }

    var pauseMs: Int { isSetUp ? options.adminPauseMs : 30 }

    var isSetUp: Bool { missingTopic == nil }

    private var missingTopic: CompactionOptions.Policy? {
        options.policies.first { cluster.state(of: $0) == nil }
    }

    func act(as client: KafkaClient) {
        let servers = client.servers.filter(client.isConnected)
        guard let server = servers.randomElement(using: &world.workload) else { return }
        if let missingTopic { return send(creation(of: missingTopic), version: 7, client, to: server) }
        guard !client.isSteady, let model = models.randomElement(using: &world.workload) else { return }
        let topic = model.policy.topic
        switch Int.random(in: 0..<8, using: &world.workload) {
        case 0..<2: if options.reassigns { send(reassignment(of: topic), version: 0, client, to: server) }
        case 2..<5: send(logMove(of: topic, on: cluster.node(server.number)), version: 2, client, to: server)
        case 5: send(preferredElection(of: topic), version: 2, client, to: server)
        default:
            if let model = models.first(where: { $0.policy == .compactDelete }) {
                deleteRecords(model, client)
            }
        }
    }

    /// The response does not matter: the checker sees the effect.
    private func send(
        _ request: some RequestMessage, version: Int16, _ client: KafkaClient, to server: HostID
    ) {
        client.ask(request, version: version, at: server, patienceMs: 1500) { _ in }
    }

    private func creation(of policy: CompactionOptions.Policy) -> CreateTopicsRequest {
        var topic = CreateTopicsRequest.CreatableTopic()
        (topic.name, topic.numPartitions) = (policy.topic, 1)
        topic.replicationFactor = Int16(min(options.replicas.upperBound, cluster.brokerNodes.count))
        topic.configs = options.topicConfigs(policy).map { name, value in
            var config = CreateTopicsRequest.CreatableTopicConfig()
            (config.name, config.value) = (name, value)
            return config
        }
        var request = CreateTopicsRequest()
        (request.topics, request.timeoutMs) = ([topic], 1000)
        return request
    }

    private func reassignment(of name: String) -> AlterPartitionReassignmentsRequest {
        let count = Int.random(in: options.replicas, using: &world.workload)
        let brokers = Array(
            cluster.brokerNodes.map(\.id.value).shuffled(using: &world.workload).prefix(count))
        var partition = AlterPartitionReassignmentsRequest.ReassignablePartition()
        partition.replicas = world.workload.once(in: 8) ? nil : brokers
        world.note(.world, "reassigning", text: "\(name) to \(partition.replicas ?? [])")
        var topic = AlterPartitionReassignmentsRequest.ReassignableTopic()
        (topic.name, topic.partitions) = (name, [partition])
        var request = AlterPartitionReassignmentsRequest()
        (request.topics, request.timeoutMs) = ([topic], 1000)
        return request
    }

    private func logMove(of name: String, on node: SimulatedNode) -> AlterReplicaLogDirsRequest {
        var topic = AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic()
        (topic.name, topic.partitions) = (name, [0])
        var directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir()
        (directory.path, directory.topics) = (node.disks.randomElement(using: &world.workload)!.name, [topic])
        world.note(.world, "moving", text: "\(name) to \(directory.path)")
        var request = AlterReplicaLogDirsRequest()
        request.dirs = [directory]
        return request
    }

    private func preferredElection(of name: String) -> ElectLeadersRequest {
        var topic = ElectLeadersRequest.TopicPartitions()
        (topic.topic, topic.partitions) = (name, [0])
        var request = ElectLeadersRequest()
        (request.topicPartitions, request.timeoutMs) = ([topic], 1000)
        return request
    }

    private func deleteRecords(_ model: PartitionModel, _ client: KafkaClient) {
        // Most deletions are small, to leave work for compaction and retention.
        let known = model.undeletedOffsets
        let candidates = world.workload.once(in: 4) ? known.suffix(12) : known.prefix(known.count / 2)
        guard let last = candidates.randomElement(using: &world.workload),
            let leader = cluster.presumedLeader(of: model.policy), client.isConnected(to: leader)
        else { return }
        var partition = DeleteRecordsRequest.DeleteRecordsPartition()
        partition.offset = last + 1
        var topic = DeleteRecordsRequest.DeleteRecordsTopic()
        (topic.name, topic.partitions) = (model.policy.topic, [partition])
        var request = DeleteRecordsRequest()
        (request.topics, request.timeoutMs) = ([topic], 1000)
        model.willDelete(before: partition.offset)
        world.note(
            .world, "deleting records", text: "of \(topic.name) before \(partition.offset) at \(leader)")
        client.ask(request, version: 2, at: leader, patienceMs: 1500) { [world] response in
            guard let result = response.topics.first?.partitions.first, result.errorCode == 0 else { return }
            world.note(.world, "deleted records", text: "of \(topic.name) before \(result.lowWatermark)")
            model.didDelete(before: max(partition.offset, result.lowWatermark))
        }
    }
}
