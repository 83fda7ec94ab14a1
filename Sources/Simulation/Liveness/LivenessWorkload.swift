/// Runs one client of each kind for each broker, so that every leader and coordinator has one.
final class LivenessWorkload {
    private let cluster: Cluster
    private let options: LivenessOptions
    private let user: SimulatedUser?
    private let records: RetainedTopic
    /// `records`, and under a wrong clock also a compacted topic.
    private let topics: [RetainedTopic]
    private let admin: LivenessAdmin
    private var meters: [ProgressMeter] = []
    private var clients: [KafkaClient] = []
    private var expiryProbes: [ExpiryProbe] = []

    private var world: World { cluster.world }

    init(_ options: LivenessOptions, cluster: Cluster, user: SimulatedUser?) {
        (self.options, self.cluster, self.user) = (options, cluster, user)
        records = RetainedTopic(.records, cluster: cluster)
        topics =
            [records] + (options.sickness.affectsClock ? [RetainedTopic(.tombstones, cluster: cluster)] : [])
        admin = LivenessAdmin(topics: topics, cluster: cluster)
    }

    var gaps: ProgressGaps { meters.reduce(into: ProgressGaps()) { $0.record($1.longestGapMs, of: $1.kind) } }

    // MARK: - Setup

    func start() {
        add(admin)
        cluster.require("topics can be created") {
            topics.allSatisfy { $0.id != nil } ? nil : cluster.standing
        }
        if world.failure != nil { return }
        for partition in records.partitions { addKafkaClients(for: partition) }
        for node in cluster.nodes {
            for kind in [ClientKind.znodeWriter, .znodeWatcher] {
                let session = StickySession(
                    index: cluster.stickySessions.count, home: node.host, cluster: cluster,
                    meter: meter(kind, "\(node.number)"), writesLargeValues: options.hasLargeZnodes)
                cluster.stickySessions.append(session)
                session.tick()
            }
        }
        awaitSuccesses()
    }

    private func addKafkaClients(for partition: Int32) {
        for topic in topics {
            add(
                StickyProducer(
                    topic, partition: partition, meter: meter(.producer, "\(topic.name)-\(partition)")))
        }
        let keys = CoordinatorKeys(partition: partition, count: records.partitions.count)
        for kind in ClientKind.allCases where options.checkedKinds.contains(kind) {
            // The share workload has its own groups named `queue-N`.
            let key = keys.key(prefix: kind == .queue && cluster.shares != nil ? "sticky" : kind.rawValue)
            switch kind {
            case .group:
                add(StickyConsumer(records, partition: partition, group: key, meter: meter(kind, key)))
            case .queue:
                add(StickyShareConsumer(records, partition: partition, group: key, meter: meter(kind, key)))
            case .transaction:
                let usesV2 = world.workload.once(in: 2)
                add(StickyTransactor(records, id: key, usesV2: usesV2, meter: meter(kind, key)))
            case .producer, .znodeWriter, .znodeWatcher: break
            }
            if options.sickness.affectsClock, kind == .group || kind == .transaction {
                let probe = ExpiryProbe(
                    kind == .group ? .group : .transaction, keys: keys, topic: records.name)
                expiryProbes.append(probe)
                add(probe)
            }
        }
    }

    private func meter(_ kind: ClientKind, _ name: String) -> ProgressMeter {
        let meter = ProgressMeter(kind, name: name, world: world)
        if options.checkedKinds.contains(kind) { meters.append(meter) }
        return meter
    }

    private func add(_ driver: any ClientDriver) {
        let client = cluster.addKafkaClient(drivenBy: driver)
        client.user = user
        client.start()
        clients.append(client)
    }

    /// Saves the minute that clients would wait on connections which a power loss has left half open.
    func reconnect() {
        for client in clients {
            for server in client.servers { client.drop(server, "reconnecting") }
            client.wakeNow()
        }
    }

    /// Returns leaderships and sessions to the brokers that had them before any faults.
    func spreadOverBrokers(withinMs limit: Int64) {
        admin.electPreferredLeaders(withinMs: limit)
        cluster.require("every node accepts sessions", withinMs: limit, everyMs: 500) {
            let displaced = cluster.stickySessions.filter { !$0.isAtHome }
            for session in displaced { session.returnHome() }
            return displaced.isEmpty ? nil : cluster.standing
        }
        awaitSuccesses()
    }

    private func awaitSuccesses() {
        for meter in meters { meter.reset() }
        cluster.require("a healthy cluster serves every client", withinMs: 2 * StickyRouter.timeoutMs) {
            meters.first { !$0.hasSucceeded }?.description
        }
    }

    // MARK: - Checks

    func beginMeasuring() {
        for meter in meters { meter.reset() }
        for session in cluster.stickySessions { session.forbidExpiry() }
    }

    func check() throws(Violation) {
        try records.checkLogStartOffsets()
        let limit = options.stallMaxMs
        guard meters.contains(where: { $0.longestGapMs > limit }) else { return }
        let stalled = meters.filter { $0.longestGapMs > limit || $0.currentGapMs > limit / 2 }
        let list = stalled.map(\.description).joined(separator: "; ")
        throw Violation("clients make progress", "\(stalled.count) of \(meters.count) stalled: \(list)")
    }

    func stopAndAudit(context: String) {
        for probe in expiryProbes { probe.beginAudit() }
        awaitSuccesses()
        cluster.require("offsets and transactional ids can be read") {
            expiryProbes.allSatisfy(\.isAudited) ? nil : cluster.standing
        }
        for client in clients { client.isQuiet = true }
        for session in cluster.stickySessions { session.stopWriting() }
        // Before a later power loss leaves a request on a half-open connection.
        cluster.require("every request gets a response", withinMs: 15_000) {
            clients.compactMap(\.pendingRequest).first
        }
        for topic in topics { world.check(context, topic.checkReplicas) }
    }
}
