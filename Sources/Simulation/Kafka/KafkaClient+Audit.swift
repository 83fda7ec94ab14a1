import Admin
import Messages
import Metadata
import Vocabulary

/// What a Kafka client reads at the end: everything, of every broker.
extension KafkaClient {
    enum Audit {
        case topics(HostID)
        case configs(HostID)
        /// The first broker to tell says what partitions there are.
        case partitions(HostID)
        case offsets
        case transactions(Int32, from: Int64)
        case records(TopicIDPartition, from: Int64, at: HostID)
    }

    /// All brokers run and are up to date, and nothing changes any more.
    package func beginAudit() {
        if isWorker || isTransactor {
            audits = [isWorker ? .offsets : .transactions(0, from: 0)]
            return wakeNow()
        }
        audits = servers.flatMap { [.topics($0), .configs($0)] } + [.partitions(servers[0])]
        wakeNow()
    }

    func audit() {
        switch audits[0] {
        case .offsets: auditOffsets()
        case .transactions(let partition, let start):
            guard !transactor!.next.isEmpty, let topic = workload.topics[Self.ledger] else { return auditTransactions() }
            readOn(partition, from: start, topic)
        case .topics(let server):
            guard isConnected(to: server) else { return }
            askMetadata(at: server, isFinal: true) { self.audits.removeFirst() }
        case .configs(let server):
            guard isConnected(to: server) else { return }
            readConfigs(at: server)
        case .partitions(let server):
            guard isConnected(to: server) else { return }
            askMetadata(at: server) { self.listPartitions() }
        case .records(let place, let start, let leader):
            let server = way(to: leader)
            guard isConnected(to: server) else { return }
            fetch(place, from: start, at: server) { self.read(to: $0, place, start, leader) }
        }
    }

    private func listPartitions() {
        var places: [Audit] = []
        for name in options.names {
            guard let topic = workload.topics[name] else { continue }
            guard topic.isWhole else { return world.note(place, "under-replicated:", text: "\(name): \(topic)") }
            for (index, leader) in topic.leaders.enumerated() {
                guard let leader else {  // Not yet: it asks again.
                    return world.note(place, "no leader:", text: "\(name)-\(index)")
                }
                places.append(.records(.init(topic: topic.id, partition: Int32(index)), from: 0, at: leader))
            }
        }
        audits = places
    }

    private func read(to end: Int64?, _ place: TopicIDPartition, _ start: Int64, _ leader: HostID) {
        guard let end else {
            // It leads no more: who does is to be asked again.
            if workload.topics.isEmpty { audits = [.partitions(servers[0])] }
            return
        }
        if end > start {
            audits[0] = .records(place, from: end, at: leader)
        } else {
            check(place) { log throws(Violation) in try log.check(end: end, known: log.end) }
            audits.removeFirst()
        }
    }

    private func readConfigs(at server: HostID) {
        var request = DescribeConfigsRequest()
        request.resources = options.names.map { name in
            .init(resourceType: AdminRequests.topicResource, resourceName: name, configurationKeys: [Self.retention])
        }
        let asked = world.now
        ask(request, version: 4, at: server) { reply in
            for result in reply.results { self.noteFinal(result, asked) }
            self.audits.removeFirst()
        }
    }

    private func noteFinal(_ result: DescribeConfigsResponse.DescribeConfigsResult, _ asked: Instant) {
        let outcome: TopicOutcome
        switch ErrorCode(rawValue: result.errorCode) {
        case .some(.none):
            let config = result.configs.first { $0.name == Self.retention }
            let isOwn = config?.configSource == 1  // Of the topic itself.
            outcome = .foundRetention(isOwn ? config?.value.flatMap { Int64($0) } : nil)
        case .unknownTopicOrPartition: outcome = .failed(.unknownTopic)
        default: return
        }
        workload.history.note(
            client: number, result.resourceName, .read, outcome, invoked: asked, at: world.now)
    }
}
