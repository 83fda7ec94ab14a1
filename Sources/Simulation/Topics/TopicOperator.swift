import Metadata
import Vocabulary

/// The operator's actions that are a single request. They come at any moment, also during other incidents.
final class TopicOperator: ClientDriver {
    let pauseMs: Int
    private(set) var coverage: TieringCoverage = TieringCoverage()
    var hasLostBucket: Bool = false
    private unowned let cluster: Cluster
    private let logs: [RecordLedger]
    private let actions: [OperatorAction]
    /// Partitions without a ledger, whose replicas and leaders move too.
    private let others: [TopicPartition]
    private let admin: TopicAdmin
    /// Their last switch of tiering had no clear response, and may still apply.
    private var unsettled: Set<String> = []

    private var world: World { cluster.world }

    init(logs: [RecordLedger], others: [TopicPartition], _ options: TopicOptions, cluster: Cluster) {
        (self.logs, self.others, self.cluster, pauseMs) = (logs, others, cluster, options.operatorPauseMs)
        actions = options.actions.filter { !$0.isCommand }
        admin = TopicAdmin(cluster: cluster, replicas: options.replicas)
    }

    func act(as client: KafkaClient) {
        guard !client.isSteady, logs.contains(where: \.exists),
            let server = client.servers.filter(client.isConnected).randomElement(using: &world.workload)
        else { return }
        for log in logs where !log.exists && log.isAddedLater {
            log.exists = cluster.state(of: log.topicName, partition: log.partition) != nil
        }
        for action in actions.shuffled(using: &world.workload) where perform(action, client, at: server) {
            return world.overlaps.mark(.action(action), at: world.now)
        }
    }

    /// - Returns: false if no topic allows the action now.
    private func perform(_ action: OperatorAction, _ client: KafkaClient, at server: HostID) -> Bool {
        func anyLog(where isAllowed: (RecordLedger) -> Bool) -> RecordLedger? {
            logs.filter(isAllowed).randomElement(using: &world.workload)
        }
        switch action {
        case .reassign, .moveLog, .elect:
            let id = (logs.filter(\.exists).map(\.id) + others).randomElement(using: &world.workload)!
            if action == .reassign { admin.reassign(id.topic, partition: id.partition, client, at: server) }
            if action == .moveLog { admin.moveLog(of: id.topic, partition: id.partition, client, at: server) }
            if action == .elect { admin.electPreferredLeaders(of: id, client, at: server) }
        case .grow:
            guard let log = anyLog(where: { !$0.exists && $0.isAddedLater }) else { return false }
            admin.growTopic(log.topicName, to: log.partition + 1, client, at: server)
        case .trim:
            guard
                let log = anyLog(where: {
                    $0.isCertain && $0.spec.isTrimmed && $0.loss.acknowledgedStart < $0.end
                })
            else { return false }
            return trim(log, client)
        case .alterConfig:
            guard let log = anyLog(where: \.exists) else { return false }
            admin.alter(log.topicName, set: [anyConfig(of: log.spec)], client, at: server) { _ in }
        case .switchTiering:
            guard
                let log = anyLog(where: {
                    $0.exists && $0.spec.switchesTiering && !unsettled.contains($0.topicName)
                }),
                world.workload.once(in: 3)
            else { return false }
            switchTiering(of: logs.filter { $0.topicName == log.topicName }, client, at: server)
        default: return false
        }
        return true
    }

    private func trim(_ log: RecordLedger, _ client: KafkaClient) -> Bool {
        // Half of the deletions leave work for compaction and retention. The others purge as Kafka Streams does.
        let start = log.loss.acknowledgedStart
        let range =
            world.workload.once(in: 2)
            ? start + 1...(start + 1 + log.end) / 2 : max(start + 1, log.end - 12)...log.end
        let (offset, sentAt) = (Int64.random(in: range, using: &world.workload), world.now)
        let isSent = admin.deleteRecords(of: log.topicName, partition: log.partition, before: offset, client)
        {
            [self] newStart in
            guard log.certainSince <= sentAt else { return }
            log.loss.didTrim(before: offset, newStart: newStart)
            coverage.count(.deletion)
            guard let first = log[offset], first.batch == log[offset - 1]?.batch else { return }
            log.coverage.count(.deletionInsideBatch)
            if first.transaction != nil { log.coverage.count(.deletionInsideTransaction) }
        }
        if isSent { log.loss.willTrim(before: offset, atMs: world.wallClockMs) }
        return isSent
    }

    private func anyConfig(of spec: TopicSpec) -> (name: String, value: String) {
        if spec.cachesWrites, world.workload.once(in: 2) {
            return ("write.caching", "\(world.workload.once(in: 2))")
        }
        var choices: [(name: String, value: String)] = [
            ("segment.ms", "\(world.workload.pick(200, 500, 2000))"),
            ("index.interval.bytes", "\(world.workload.pick(1, 200, 4096))"),
            ("compression.type", world.workload.pick("producer", "uncompressed", "lz4", "zstd")),
            ("preallocate", "\(world.workload.once(in: 2))"),
        ]
        if spec.retentionMs >= 0 { choices.append(("retention.ms", "\(world.workload.pick(2000, 600_000))")) }
        if spec.evictsRecords, spec.localRetentionMs != TopicSpec.longLocalRetentionMs {
            choices.append(("local.retention.ms", "\(world.workload.pick(1, 200, 1500))"))
        }
        let config = choices.randomElement(using: &world.workload)!
        for log in logs where log.topicName == spec.name && config.name == "retention.ms" {
            log.loss.willRetain(forMs: Int64(config.value)!)
        }
        if config == ("preallocate", "true") { cluster.mayPreallocate = true }
        return config
    }

    private func switchTiering(of partitions: [RecordLedger], _ client: KafkaClient, at server: HostID) {
        let (name, turnsOn) = (partitions[0].topicName, partitions[0].tieredSinceMs == nil)
        unsettled.insert(name)
        for log in partitions where !turnsOn {
            log.tieredSinceMs = nil
            cluster.willGiveUpRecords(of: log)
        }
        let configs = [("remote.storage.enable", "\(turnsOn)"), ("remote.log.delete.on.disable", "true")]
        admin.alter(name, set: configs, client, at: server) { [self] in
            guard $0 == ErrorCode.none else { return }
            unsettled.remove(name)
            for log in partitions {
                if turnsOn {
                    log.tieredSinceMs = world.wallClockMs
                } else {
                    cluster.limitGivenUpRecords(of: log)
                }
            }
        }
    }

    /// Limits the loss that an unanswered switch permits, once the metadata shows its outcome.
    /// - Parameter isFinal: no request is on its way any more.
    func settleSwitches(isFinal: Bool) {
        guard cluster.store?.bucket.isLost == false, let image = cluster.newestImageEver else { return }
        for log in logs where log.loss.givenUpEnd == .max && unsettled.contains(log.topicName) {
            if image.isTiered(log.topicName) {
                guard isFinal else { continue }
                if !hasLostBucket { log.loss.cancelGivingUp() }
            }
            cluster.limitGivenUpRecords(of: log)
        }
    }

    func isSwitchingTiering(of topic: String) -> Bool { unsettled.contains(topic) }

    /// While a command switches it.
    func setSwitchingTiering(of topic: String, _ isSwitching: Bool) {
        if isSwitching { unsettled.insert(topic) } else { unsettled.remove(topic) }
    }
}
