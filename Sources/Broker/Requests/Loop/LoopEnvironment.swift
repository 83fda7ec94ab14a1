package import BrokerRuntime
import HashTreeCollections
package import Metadata
package import Partitions
package import Ports
package import Vocabulary

/// What all parts of one data loop share: the time, the topology, timers, background work and counters.
///
/// It outlives the parts, so the closures that they leave with it capture them as `unowned`.
package final class LoopEnvironment {
    package let id: LoopID
    package let broker: Broker
    package let nodeID: BrokerID
    package let turn: LoopTurn
    package let timers: LoopTimers
    package let work: BackgroundWork
    package let registry: LoopRegistry
    /// Does not change during one call from the host.
    package private(set) var topology: Topology
    package private(set) var routes: PeerRoutes
    /// Whether `topology` has any client quota.
    private(set) var hasQuotas: Bool = false
    /// Cached from `topology`.
    package private(set) var hasRemoteLogs: Bool = false
    package var counters: LoopCounters = LoopCounters()
    package var random: SeededGenerator
    let loopCount: Int
    let authorizer: (any Authorizer)?
    private var coordinatorTopics: (groups: Topic?, transactions: Topic?, shares: Topic?) = (nil, nil, nil)
    private var reports: CounterReports
    private var servicesDue: Instant = Instant(nanoseconds: .min)
    private var lastConnectionID: UInt64 = 0

    package init(id: LoopID, broker: Broker, now: Moment, seed: UInt64) {
        self.id = id
        self.broker = broker
        (nodeID, loopCount, authorizer) = (
            broker.config.nodeID, broker.config.dataLoops, broker.config.authorizer
        )
        turn = LoopTurn(now: now, clock: broker.clock)
        timers = LoopTimers(now: now.instant)
        work = BackgroundWork(loop: id, turn: turn)
        registry = LoopRegistry(work: work)
        topology = broker.topology.current()
        routes = PeerRoutes(topology.image, broker.config)
        random = SeededGenerator(seed: seed)
        reports = CounterReports(now: now.instant)
        topologyChanged()
    }

    package var now: Instant { turn.now.instant }

    /// Begins a call from the host.
    package func begin(at now: Moment) {
        turn.begin(at: now)
        if reports.hasAnswered { reports.countAnswered(in: &counters, now: now.instant) }
        if broker.topology.currentVersion != topology.version { followTopology() }
    }

    @inline(never)
    private func followTopology() {
        topology = broker.topology.current()
        routes = PeerRoutes(topology.image, broker.config)
        topologyChanged()
    }

    /// The registry's services run at their `nextWake` and after a metadata change. One whose deadline becomes earlier
    /// outside its `advance` must say so here.
    package func wakeServices(by time: Instant) { servicesDue = min(servicesDue, time) }

    /// No timer or service is due before this.
    package var nextWake: Instant { min(servicesDue, timers.nextWake ?? .distantFuture) }

    @inline(never)
    package func runDue() {
        timers.fire(at: now)
        guard servicesDue <= now else { return }
        servicesDue = .distantFuture
        registry.advance()
        wakeServices(by: registry.nextWake ?? .distantFuture)
    }

    private func topologyChanged() {
        hasQuotas = !topology.image.clientQuotas.isEmpty
        hasRemoteLogs = topology.image.remote.hasLogs
        wakeServices(by: now)
        coordinatorTopics = (
            topology.topic(named: CoordinatorKind.group.topic),
            topology.topic(named: CoordinatorKind.transaction.topic),
            topology.topic(named: CoordinatorKind.share.topic)
        )
    }

    /// Unlike a method of `topology`, this copies none of its other fields.
    package func topic(named name: String) -> Topic? { Topology.topic(named: name, in: topology.byName) }

    package func topic(id: TopicID) -> Topic? { topology.byID[id] }

    /// The coordinator's topic in `topology`, without a lookup by name.
    package func topic(of kind: CoordinatorKind) -> Topic? {
        switch kind {
        case .group: coordinatorTopics.groups
        case .transaction: coordinatorTopics.transactions
        case .share: coordinatorTopics.shares
        }
    }

    /// - Returns: when to call again, if there are unpublished counts.
    package func endTurn() -> Instant? {
        turn.releaseTaken()
        guard let due = reports.nextPublication(changes: counters.changes) else { return nil }
        if now < due { return due }
        reports.publish(counters, of: id, to: broker.metrics, at: turn.now)
        return nil
    }

    /// The latency is recorded at the next `begin`, after the host has sent the response.
    func count(_ context: RequestContext, _ errors: ErrorCounts) {
        reports.noteAnswered(context.apiKey, receivedAt: context.receivedAt)
        if !errors.entries.isEmpty { counters.add(errors, of: context.apiKey) }
    }

    /// For a request that is about to be counted. The rest of its duration is queueing.
    package func countProduceWaits(_ waits: ProducePhases) { reports.noteProduceWaits(waits) }

    package func countConsumed(bytes: Int) { reports.noteConsumed(bytes: bytes) }

    @inline(never)
    package func post(_ mail: Mail) { turn.emit(.post(mail)) }

    package func diskFailed(_ disk: BrokerDisk, _ error: DiskError) {
        post(.control(DiskEvent.diskFailed(disk, error)))
    }

    /// Whether this loop runs the shards for that partition of the coordinators' topics.
    package func coordinates(partition index: Int32) -> Bool {
        CoordinatorKind.loop(ofPartition: index, loopCount: loopCount) == id
    }

    /// The broker's configuration, including dynamic changes.
    package var configs: EffectiveConfigs {
        broker.config.effective(in: topology.image)
    }

    /// Whether the sender must find another broker, because this one's metadata is stale.
    package func redirects(_ origin: RequestOrigin) -> Bool {
        broker.health.redirectsClients && origin.kind == .client && !origin.isHTTP
            && !origin.acceptsStaleMetadata
    }

    package func view(for context: RequestContext) -> ClusterView {
        ClusterView(
            topology: topology, config: broker.config, clusterID: broker.clusterID,
            listener: context.origin.listener, acceptsAnyListener: context.origin.isHTTP)
    }

    func makeConnection(listener: String, address: String, isOutbound: Bool) -> BrokerConnection {
        lastConnectionID += 1
        let connection = BrokerConnection(id: lastConnectionID, listener: listener, peer: address)
        let origin = RequestOrigin(
            kind: .client, principal: .anonymous, listener: listener, address: address,
            connection: ConnectionID(loop: id, number: connection.id))
        connection.companion = ClientState(origin: origin, isOutbound: isOutbound)
        return connection
    }
}
