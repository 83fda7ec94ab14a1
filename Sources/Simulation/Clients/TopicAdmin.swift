import Admin
import Messages
import SimulatedDisk
import Vocabulary
import Wire

/// Creates topics and partitions, deletes their records, and moves their replicas and leaders.
struct TopicAdmin {
    private static let timeoutMs: Int64 = 1500

    private unowned let cluster: Cluster
    private let replicas: ClosedRange<Int>

    private var world: World { cluster.world }

    init(cluster: Cluster, replicas: ClosedRange<Int>) {
        self.cluster = cluster
        self.replicas = replicas
    }

    func creation(of name: String, partitions: Int32, configs: [(name: String, value: String)])
        -> CreateTopicsRequest
    {
        AdminRequests.createTopics(
            [name], partitions: partitions,
            replicationFactor: Int16(min(replicas.upperBound, cluster.brokerNodes.count)),
            configs: configs, validateOnly: false, timeoutMs: 1000)
    }

    func create(
        _ name: String, partitions: Int32 = 1, configs: [(name: String, value: String)],
        _ client: KafkaClient, at server: HostID
    ) {
        send(creation(of: name, partitions: partitions, configs: configs), version: 7, client, to: server)
    }

    func growTopic(_ name: String, to count: Int32, _ client: KafkaClient, at server: HostID) {
        world.note(.world, "adding a partition", text: "to \(name)")
        send(
            AdminRequests.createPartitions(name, count: count, timeoutMs: 1000), version: 3, client,
            to: server)
    }

    func alter(
        _ name: String, set configs: [(name: String, value: String)], _ client: KafkaClient,
        at server: HostID,
        then didRespond: @escaping (ErrorCode?) -> Void
    ) {
        world.note(.world, "altering", text: "\(name): \(configs)")
        let request = AdminRequests.alterTopicConfigs(name, set: configs, delete: [])
        client.ask(request, version: 1, at: server, patienceMs: Self.timeoutMs) {
            didRespond($0.responses.first.flatMap { ErrorCode(rawValue: $0.errorCode) })
        }
    }

    /// Sometimes cancels the reassignment in progress instead.
    func reassign(_ name: String, partition index: Int32 = 0, _ client: KafkaClient, at server: HostID) {
        let count = world.random(replicas)
        let brokers = Array(
            cluster.brokerNodes.map(\.id.value).shuffled(using: &world.workload).prefix(count))
        let target = world.workload.once(in: 8) ? nil : brokers
        world.note(.world, "reassigning", text: "\(name)-\(index) to \(target ?? [])")
        var request = AdminRequests.reassign([(name, index, target)])
        request.timeoutMs = 1000
        send(request, version: 0, client, to: server)
    }

    func moveLog(of name: String, partition: Int32 = 0, _ client: KafkaClient, at server: HostID) {
        let topic = AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic(name: name, partitions: [partition])
        let disk = cluster.node(server.number).disks.randomElement(using: &world.workload)!
        let directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir(path: disk.name, topics: [topic])
        world.note(.world, "moving", text: "\(name)-\(partition) to \(directory.path)")
        send(AlterReplicaLogDirsRequest(dirs: [directory]), version: 2, client, to: server)
    }

    /// Of this partition and those before it.
    func electPreferredLeaders(of id: TopicPartition, _ client: KafkaClient, at server: HostID) {
        var request = AdminRequests.elect([(id.topic, Int(id.partition) + 1)], unclean: false)
        request.timeoutMs = 1000
        send(request, version: 2, client, to: server)
    }

    /// - Parameter didDelete: receives the new log start offset.
    /// - Returns: false if there is no connection to the leader yet.
    @discardableResult
    func deleteRecords(
        of name: String, partition index: Int32 = 0, before offset: Int64, _ client: KafkaClient,
        didDelete: @escaping (Int64) -> Void
    ) -> Bool {
        guard let leader = cluster.presumedLeader(of: name, partition: index), client.isConnected(to: leader)
        else {
            return false
        }
        let partition = DeleteRecordsRequest.DeleteRecordsPartition(partitionIndex: index, offset: offset)
        let topic = DeleteRecordsRequest.DeleteRecordsTopic(name: name, partitions: [partition])
        let request = DeleteRecordsRequest(topics: [topic], timeoutMs: 1000)
        world.note(.world, "deleting records", text: "of \(name)-\(index) before \(offset) at \(leader)")
        client.ask(request, version: 2, at: leader, patienceMs: Self.timeoutMs) { [world] response in
            guard let result = response.topics.first?.partitions.first, result.errorCode == 0 else { return }
            world.note(.world, "deleted records", text: "of \(name)-\(index) before \(result.lowWatermark)")
            didDelete(result.lowWatermark)
        }
        return true
    }

    /// The response does not matter: the checkers see the effect.
    private func send(
        _ request: some RequestMessage, version: Int16, _ client: KafkaClient, to server: HostID
    ) {
        client.ask(request, version: version, at: server, patienceMs: Self.timeoutMs) { _ in }
    }
}
