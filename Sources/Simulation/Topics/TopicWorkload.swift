import BrokerRuntime
import HashTreeCollections
import JSONValues
import Messages
import Metadata
import Vocabulary

/// The topics of the ledger in one cluster, with their producers, consumers and operator.
final class TopicWorkload {
    /// A follower that cannot reach the store gives up the state of earlier producers, and logs this.
    private static let lostStateWarning: String = "Cannot load producer state from the object store"

    let logs: [RecordLedger]
    let options: TopicOptions
    let committer: PositionCommitter?
    let topicOperator: TopicOperator
    /// Those of the retained topics, which succeed several times a second in a healthy cluster.
    let measuredClients: [MeasuredClient]
    private unowned let cluster: Cluster
    private let producers: [ModelProducer]
    private let reader: HistoryReader
    private var checkers: [CompactionChecker] = []
    private let scanner: LogScanner
    private let clients: [KafkaClient]

    private var world: World { cluster.world }

    /// Adds its clients to the cluster.
    /// - Parameter others: further partitions that the operator moves.
    init(logs: [RecordLedger], others: [TopicPartition], _ options: TopicOptions, cluster: Cluster) {
        let targets = logs.filter { !$0.spec.isUnclean }
        (self.logs, self.options, self.cluster) = (logs, options, cluster)
        let (retained, shared) = (targets.filter(\.spec.isRetained), targets.filter { !$0.spec.isRetained })
        producers =
            shared.isEmpty
            ? []
            : ModelProducer.all(
                named: "producer", transactional: options.transactionalProducers, targets: shared,
                cluster: cluster, pauseMs: options.pauseMs)
        let lasting = targets.filter { $0.spec.isTiered && !$0.spec.isRecreated }
        committer = lasting.first.map(PositionCommitter.init)
        (reader, scanner) = (HistoryReader(logs: logs, cluster: cluster), LogScanner(cluster: cluster))
        topicOperator = TopicOperator(logs: targets, others: others, options, cluster: cluster)
        var drivers: [any ClientDriver] = [reader, topicOperator] + producers
        if let committer { drivers.append(committer) }
        if let log = lasting.last(where: { !$0.spec.isCompacted && !$0.loss.isPossible && !$0.spec.isTrimmed }
        ) {
            drivers.append(LateRetrier(log: log, cluster: cluster))
        }
        let general: [KafkaClient] = drivers.map(cluster.addKafkaClient(drivenBy:))
        measuredClients = retained.flatMap { Self.addClients(of: $0, among: retained, to: cluster) }
        clients = general + measuredClients.flatMap(\.clients)
        cluster.noteLedgerTopics(logs.map(\.spec))
        for log in logs {
            log.replicasStart = { [weak cluster, id = log.id] in cluster?.highestLogStart(of: id)?.value ?? 0
            }
        }
        for node in cluster.nodes {
            node.didLog = { line in
                let message: String = line.message
                if message.hasPrefix(Self.lostStateWarning) {
                    for log in logs where log.spec.isTiered || log.spec.switchesTiering {
                        log.mayRepeatBatches = true
                    }
                }
            }
        }
    }

    /// Names with consecutive numbers have consecutive hashes, so each coordinator gets a client too.
    /// Transactions have their own topic, because an open one rightly holds back a share group.
    private static func addClients(of log: RecordLedger, among logs: [RecordLedger], to cluster: Cluster)
        -> [MeasuredClient]
    {
        func measure(_ kind: ClientKind, _ name: String, _ producer: ModelProducer) -> MeasuredClient {
            MeasuredClient(kind, name, [cluster.addKafkaClient(drivenBy: producer)]) {
                producer.succeededAt.nanoseconds
            }
        }
        guard log.topicName == LivenessOptions.topic else {
            let id: String = "transactor-\(log.partition)"
            let transactor = ModelProducer(
                log.partition.isMultiple(of: 2) ? .transactionalV1 : .transactionalV2, name: id,
                targets: logs.filter { $0.topicName == log.topicName }, cluster: cluster, pauseMs: 150)
            // On slow disks, a shorter one would abort transactions that make progress.
            transactor.transactionTimeoutsMs = 5500...6000
            return [measure(.transaction, id, transactor)]
        }
        let producer = ModelProducer(.idempotent, name: "", targets: [log], cluster: cluster, pauseMs: 120)
        let consumer = GroupConsumer(of: log, group: "readers-\(log.partition)", cluster: cluster)
        return [
            measure(.producer, "\(log.id)", producer),
            MeasuredClient(.group, consumer.group, [cluster.addKafkaClient(drivenBy: consumer)]) {
                consumer.committed
            },
        ]
    }

    var isStopped: Bool { clients[0].isQuiet }

    var coverage: TieringCoverage {
        var total = reader.coverage
        total.add(topicOperator.coverage)
        return total
    }

    var compactionCoverage: CompactionCoverage {
        logs.filter(\.spec.isCompacted).reduce(into: CompactionCoverage()) { $0.add($1.coverage) }
    }

    // MARK: - Phases

    /// Runs until the topics exist, so that the faults have something to hit.
    func createTopics() {
        cluster.require("every broker starts") { cluster.nodes.allSatisfy(\.isUp) ? nil : cluster.standing }
        let client = BlockingClient(cluster: cluster)
        for spec in options.specs {
            let schemaID = spec.isValidated ? registerSchema(of: spec, client) : nil
            create(spec, client)
            for log in logs where log.topicName == spec.name {
                (log.exists, log.schemaID) = (!log.isAddedLater, schemaID)
            }
        }
        checkers = logs.filter(\.spec.isCompacted).map { CompactionChecker($0, cluster: cluster) }
    }

    func create(_ spec: TopicSpec, _ client: BlockingClient) {
        let admin = TopicAdmin(cluster: cluster, replicas: spec.isUnclean ? 2...2 : options.replicas)
        cluster.require("topics can be created", everyMs: 10) {
            client.perform { client in
                guard client.isConnected(to: client.home) else { return }
                admin.create(
                    spec.name, partitions: spec.partitions.lowerBound, configs: spec.configs, client,
                    at: client.home)
            }
            return cluster.state(of: spec.name) == nil ? "\(spec.name): \(cluster.standing)" : nil
        }
    }

    private func registerSchema(of spec: TopicSpec, _ client: BlockingClient) -> Int32? {
        let request = RegistryUser.request(
            "POST", "subjects", spec.name + "-value", "versions", body: ["schema": .string(#""bytes""#)])
        var id: Int64?
        cluster.require("a valid schema is registered") {
            let response = client.call(request, version: 0)
            id = response.flatMap { JSON(parsing: $0.body)?["id"]?.integer }
            return id == nil ? "\(response?.status ?? 0): \(cluster.standing)" : nil
        }
        return id.map { Int32($0) }
    }

    /// - Parameter isSteady: the producers never idle, and the operator does nothing.
    func resume(isSteady: Bool = false) {
        for client in clients {
            (client.isSteady, client.isQuiet) = (isSteady, false)
            client.wakeNow()
        }
    }

    /// Ends the operator's work. Every producer must then succeed.
    func requireProgress() {
        let since = world.now
        resume(isSteady: true)
        cluster.require("every producer is served") {
            producers.firstIndex { $0.succeededAt <= since }.map { "producer \($0): \(cluster.standing)" }
        }
    }

    func requireFullISRs() {
        cluster.require("every replica rejoins the ISR", withinMs: 60_000) {
            guard let image = cluster.newestImage, cluster.nodes.allSatisfy(\.isUp) else {
                return cluster.standing
            }
            let waiting = image.partitions.filter { $1.isr.count != $1.replicas.count || $1.isMoving }
            return waiting.min { $0.key < $1.key }.map {
                "\(image.topic($0.key.topic)?.name ?? "")-\($0.key.partition) is \($0.value)"
            }
        }
    }

    /// The producers leave their transactions open.
    func stop() {
        for client in clients { client.isQuiet = true }
        cluster.require("every request gets a response") {
            clients.allSatisfy(\.isAnswered) ? nil : cluster.standing
        }
    }

    // MARK: - Checks

    func checkInSyncReplicas() {
        for checker in checkers { checker.checkInSyncReplicas() }
        // Also of followers, which no client reads.
        for log in logs where log.spec.isRetained && log.exists {
            guard case let start = cluster.knownLogStart(of: log.id)?.value ?? 0, start > 0 else { continue }
            world.fail(
                "records are kept for their retention time", "a replica of \(log.id) starts at \(start)")
        }
    }

    func storageChanged() { for log in logs { log.loss.forgetAcknowledgements() } }

    func readUnuploaded() {
        for log in logs where log.exists {
            read(log, from: cluster.remoteLog(of: log.id)?.end.value ?? 0, readsCommitted: false)
        }
    }

    /// Reads everything, from the leaders and from each replica of a compacted topic. Call after `stop`.
    func audit() {
        requireFullISRs()
        topicOperator.settleSwitches(isFinal: true)
        for log in logs where log.exists { read(log, from: 0, readsCommitted: true) }
        let checkers = checkers.filter(\.log.exists)
        cluster.require("the last stable offset of every replica reaches the log end", withinMs: 60_000) {
            checkers.compactMap(\.unsettledReplica).first
        }
        cluster.require("idle partitions are fully compacted", everyMs: 1500) {
            let pending = checkers.compactMap { $0.checkSettledReplicas() }
            // A clock that ran ahead may have set the delete horizons.
            for node in cluster.nodes where options.hasClockSkew && !checkers.isEmpty {
                node.clockSkewMs = FaultPlan.clockSkewMaxMs
            }
            return pending.first
        }
    }

    private func read(_ log: RecordLedger, from start: Int64, readsCommitted: Bool) {
        let trimmedEnd: Int64 = log.loss.acknowledgedStart
        let fetched = scanner.scan(log, from: start, reaching: log.end, readsCommitted: readsCommitted)
        world.check("scan of \(log.id)") { () throws(Violation) in
            if fetched.start < trimmedEnd {
                throw Violation("deleted records stay deleted", "offset \(fetched.start) can be read")
            }
            if fetched.start > start { try log.check(logStart: fetched.start) }
            if start == 0 { try log.checkSize(of: fetched) }
            try log.check(fetched, readsCommitted: readsCommitted)
        }
    }
}
