import Admin
import Messages
import Vocabulary
import Wire

/// What a Kafka client does to topics, and what it is told of them.
extension KafkaClient {
    var options: KafkaOptions { workload.options }

    func askSomething() {
        if world.workload.once(in: 40) { drop(home, "closed by the client") }
        let pick = Int.random(in: 0..<100, using: &world.workload)
        if options.produces {
            if pick < 45 { return produce() }
            if pick < 60 { return fetchSomething() }
        }
        guard isConnected(to: home) else { return }
        switch pick {
        case ..<70: askMetadata(at: home)
        case ..<82: createTopic()
        case ..<88: options.deletes ? deleteTopic() : askMetadata(at: home)
        case ..<91: options.addsPartitions ? addPartitions() : createTopic()
        case ..<94 where options.moves: world.workload.once(in: 2) ? movePartition() : moveLog()
        default: options.altersConfigs ? setRetention() : askMetadata(at: home)
        }
    }

    private func anyName() -> String { options.names.randomElement(using: &world.workload)! }

    /// Never so short that anything is deleted for it, and never the same twice.
    private func anyRetention() -> Int64 { 1_000_000_000 + workload.takeValue() }

    // MARK: - Changes

    func creation(of name: String, partitions: Int32, retention: Int64? = nil) -> CreateTopicsRequest {
        AdminRequests.createTopics(
            [name], partitions: partitions, replicationFactor: Int16(min(options.replicas, servers.count)),
            configs: retention.map { [(Self.retention, String($0))] } ?? [], validateOnly: false, timeoutMs: 5000)
    }

    private func createTopic() {
        let name = anyName()
        let partitions = Int32.random(in: 1...3, using: &world.workload)
        let retention = options.altersConfigs && world.workload.once(in: 2) ? anyRetention() : nil
        let request = creation(of: name, partitions: partitions, retention: retention)
        change(name, .create(partitions: partitions, retention: retention), request, version: 7) {
            reply in
            guard let result = reply.topics.first else { return nil }
            if result.errorCode == 0 {
                self.workload.count(\.created)
                self.workload.hold(
                    "topic ids are unique", client: self.number,
                    self.workload.views.made(result.topicId, name))
                return .created(result.topicId)
            }
            return Self.outcome(result.errorCode)
        }
    }

    private func deleteTopic() {
        let name = anyName()
        var request = DeleteTopicsRequest(timeoutMs: 5000)
        var state = DeleteTopicsRequest.DeleteTopicState()
        if options.usesIDs {
            guard let topic = workload.topics[name] else { return askMetadata(at: home) }
            state.topicId = topic.id
        } else {
            state.name = name
        }
        request.topics = [state]
        change(name, .delete(id: options.usesIDs ? state.topicId : nil), request, version: 6) { reply in
            guard let code = reply.responses.first?.errorCode else { return nil }
            if code == 0 { self.workload.count(\.deleted) }
            return Self.outcome(code)
        }
    }

    private func addPartitions() {
        let name = anyName()
        let count = Int32.random(in: 1...5, using: &world.workload)
        let request = AdminRequests.createPartitions(name, count: count, timeoutMs: 5000)
        change(name, .addPartitions(total: count), request, version: 3) {
            $0.results.first.flatMap { Self.outcome($0.errorCode) }
        }
    }

    /// Has the broker that it speaks with put a partition in another log directory.
    private func moveLog() {
        guard let (name, topic) = workload.topics.sorted(by: { $0.key < $1.key }).randomElement(using: &world.workload),
            !topic.leaders.isEmpty
        else { return askMetadata(at: home) }
        let change = AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic(
            name: name,
            partitions: [Int32.random(in: 0..<Int32(topic.leaders.count), using: &world.workload)])
        let directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir(
            path: "/broker\(home.number)/disk\(Int.random(in: 0...2, using: &world.workload))",
            topics: [change])
        let request = AlterReplicaLogDirsRequest(dirs: [directory])
        world.note(place, "moves", text: "\(name)-\(change.partitions[0]) to \(directory.path)")
        ask(request, version: 2, at: home) { _ in }
    }

    /// To brokers drawn by lot, or back where it was if it is on its way.
    private func movePartition() {
        guard let (name, topic) = workload.topics.sorted(by: { $0.key < $1.key }).randomElement(using: &world.workload),
            !workload.pinnedTopics.contains(name),
            !topic.leaders.isEmpty
        else { return askMetadata(at: home) }
        let index = Int32.random(in: 0..<Int32(topic.leaders.count), using: &world.workload)
        let brokers = servers.map { Int32($0.number) }.shuffled(using: &world.workload).prefix(options.replicas)
        let replicas = world.workload.once(in: 5) ? nil : Array(brokers)
        var request = AdminRequests.reassign([(name, index, replicas)])
        request.timeoutMs = 5000
        world.note(place, "moves", text: "\(name)-\(index) to \(replicas ?? [])")
        ask(request, version: 0, at: home) { _ in }
    }

    private func setRetention() {
        let retention: Int64? = world.workload.once(in: 4) ? nil : anyRetention()
        let name = anyName()
        let request = AdminRequests.alterTopicConfigs(
            name, set: retention.map { [(Self.retention, String($0))] } ?? [],
            delete: retention == nil ? [Self.retention] : [])
        change(name, .setRetention(retention), request, version: 1) {
            $0.responses.first.flatMap { Self.outcome($0.errorCode) }
        }
    }

    static let retention = "retention.ms"

    /// Asks for a change of one topic; what became of it goes into the history, unless that stays open.
    private func change<Request: RequestMessage>(
        _ name: String, _ step: TopicStep, _ request: Request, version: Int16,
        _ outcome: @escaping (Request.Response) -> TopicOutcome?
    ) {
        let record = workload.history.begin(client: number, name, step, at: world.now)
        world.note(place, "request", text: "\(name): \(step)")
        ask(request, version: version, at: home) { reply in
            let outcome = outcome(reply)
            self.world.note(
                self.place, "response", text: "\(name): \(outcome.map { "\($0)" } ?? "outcome unknown")")
            guard let outcome else { return }
            self.workload.history.finish(record, outcome, at: self.world.now)
            self.decidedAt = self.world.now
        }
    }

    /// - Returns: nil where it may still come to pass, and where it was refused for what the model does not know.
    private static func outcome(_ code: Int16) -> TopicOutcome? {
        switch ErrorCode(rawValue: code) {
        case .some(.none): .done
        case .topicAlreadyExists: .failed(.exists)
        case .unknownTopicOrPartition, .unknownTopicId: .failed(.unknownTopic)
        case .invalidPartitions: .failed(.invalidPartitions)
        default: nil
        }
    }

    // MARK: - Metadata

    /// - Parameter isFinal: the broker is up to date, so what it shows is what all have agreed on.
    func askMetadata(at server: HostID, isFinal: Bool = false, _ then: (() -> Void)? = nil) {
        let request = MetadataRequest(topics: nil, allowAutoTopicCreation: false)
        let asked = world.now
        ask(request, version: 12, at: server) { reply in
            let topics = reply.topics.compactMap { topic in
                topic.name.map {
                    BrokerViews.Topic(id: topic.topicId, name: $0, partitions: Int32(topic.partitions.count))
                }
            }
            self.workload.hold(
                "a broker's topic metadata never regresses", client: self.number,
                self.workload.views.saw(topics, of: server.number, askedAt: asked, answeredAt: self.world.now)
            )
            self.workload.topics = [:]
            for topic in reply.topics {
                guard let name = topic.name else { continue }
                let leaders = topic.partitions.sorted { $0.partitionIndex < $1.partitionIndex }.map {
                    $0.errorCode == 0 ? HostID.broker(Int($0.leaderId)) : nil
                }
                let isWhole = topic.partitions.allSatisfy { $0.isrNodes.count == $0.replicaNodes.count }
                self.workload.topics[name] = .init(id: topic.topicId, leaders: leaders, isWhole: isWhole)
            }
            if isFinal { self.noteFinal(topics, asked) }
            then?()
        }
    }

    private func noteFinal(_ topics: [BrokerViews.Topic], _ asked: Instant) {
        for name in options.names {
            let topic = topics.first { $0.name == name }
            workload.history.note(
                client: number, name, .read,
                topic.map { .found($0.id, partitions: $0.partitions) } ?? .failed(.unknownTopic),
                invoked: asked,
                at: world.now)
        }
    }
}
