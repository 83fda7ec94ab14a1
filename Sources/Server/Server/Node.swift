import Assembly
import Authentication
package import BrokerCore
package import BrokerRuntime
import CLinux
import Glibc
package import HTTPServing
import Host
package import Logging
import Metadata
import ObjectStores
import Partitions
import Platform
import Ports
import Replicas
import Synchronization
import TLS
import Vocabulary

/// A running broker: its disks, listeners, threads and HTTP, put together and taken apart in the right order.
package final class Node: Sendable {
    package let settings: BrokerSettings
    package let features: Features
    package var broker: Broker { features.broker }
    /// As opened: with the ports that were asked for as 0.
    package let listeners: [Listener]
    package let controllerListeners: [Listener]
    package let zookeeperListeners: [Listener]
    package let httpListener: Listener?
    private let http: HTTPServer?
    private let registry: (listener: Listener, server: HTTPServer)?
    private let reactor: Reactor
    private let disks: [any Disk]
    private let logger: Logger
    private let state: NodeState
    private let addresses: String
    private let budget: DescriptorBudget
    private let connectionLimits: ConnectionLimits
    private let watcher: ListenerWatcher
    private let objectStore: PooledObjectStore?

    /// Starts everything but what Kafka's clients are served by, which waits for the quorum: `waitUntilReady`.
    /// - Parameter formats: the operator allows it to create storage in empty log directories.
    /// - Parameter upgradesData: the operator allows it to migrate the data of a cluster.
    /// - Parameter mayMove: takes any port for HTTP and for ZooKeeper's clients when the configured one is in
    ///   use.
    /// - Parameter console: makes the handler of the console and its API, which are in a higher layer.
    /// - Throws: what is wrong, and what to do about it.
    package init(
        _ settings: BrokerSettings, logger: Logger, formats: Bool = false, upgradesData: Bool = false, mayMove: Bool = false, console: ((ConsoleHost) -> HTTPServer.Respond)? = nil,
        registry: ((ConsoleHost) -> HTTPServer.Routes)? = nil, joins: ((ConsoleHost) -> HTTPServer.Respond)? = nil
    ) throws(SettingsProblems) {
        let started = SystemClock.instant()
        let settings = try settings.resolvingMetadataDirectory()
        if let count = settings.broker.memoryBudget.arenasMax { nt_limit_arenas(Int32(count)) }
        let budget = DescriptorBudget(connectionsMax: settings.connectionsMax, disks: settings.logDirs.count)
        let tls = try TLSMaterial.loadAll(settings, logger: logger)
        for warning in settings.warnings { logger.log(warning) }
        try settings.saslServices.start(logger)
        let names = LoopbackNames(settings)
        guard names.errors.isEmpty else { throw SettingsProblems(problems: names.errors) }
        for warning in names.warnings { logger.warning("A listener serves only this machine.", metadata: ["reason": "\(warning)"]) }
        let layout = DirectoryLayout(settings)
        guard layout.errors.isEmpty else { throw SettingsProblems(problems: layout.errors) }
        for warning in layout.warnings { logger.warning("A data directory is volatile.", metadata: ["reason": "\(warning.message)"]) }
        try Self.checkDirectories(settings)
        let migration = MigrationCheck(settings)
        if !upgradesData, let objection = migration.objection { throw SettingsProblems(problems: [objection]) }
        if !formats { try EmptyStorage.refuseNewCluster(settings) }
        let disks = try Self.openDisks(settings.logDirs, formats: formats, budget, logger)
        for disk in disks { Self.reportLimits(of: disk, to: logger) }
        let journals = try Self.openJournalDisks(settings, disks, budget)
        var all = disks
        for disk in journals where !all.contains(where: { $0 === disk }) { all.append(disk) }
        let listenerLimits = ListenerLimits(settings, budget)
        let limits = listenerLimits.broker
        let open: NodeListeners
        do throws(SettingsProblems) {
            open = try NodeListeners(settings, limits: listenerLimits, mayMove: mayMove, logger)
        } catch {
            Self.release(all)
            throw error
        }

        var config = settings.broker
        config.quorum.migratesData = migration.migrates(hasOperatorsWord: upgradesData)
        config.endpoints = Self.endpoints(settings.advertised, open.clients)
        config.controllerListeners = open.controllers.map(\.name)
        config.authenticatesAllClients = settings.listeners.allSatisfy(settings.authenticatesClients)
        let controller = config.quorum.endpoint.map { Listener(name: $0.listener, host: $0.host, port: UInt16(clamping: $0.port)) }
        config.quorum.endpoint = Self.endpoints([controller].compactMap { $0 }, open.controllers).first
        let syncNumbers = SyncNumbers()
        var reactorSettings = settings.reactor
        objectStore = settings.objectStore.map { PooledObjectStore($0) }
        reactorSettings.objectStore = objectStore
        for material in tls { reactorSettings.tls[material.listener.name] = material.listener }
        let reactor = Reactor(
            settings: reactorSettings, limits: limits, listeners: open.ofDataLoops,
            quorumListeners: open.ofQuorumLoop, disks: all, logger: logger, observeSync: syncNumbers.observer)
        listenerLimits.apply({ settings.broker.properties[$0] }, quotas: ClientQuotas(), to: reactor.connectionRates)

        let features: Features
        do throws(SettingsProblems) {
            features = try Self.start(reactor, config, disks, journals, settings)
        } catch {
            open.close()
            Self.release(all)
            throw error
        }
        let broker = features.broker
        syncNumbers.report(to: broker.metrics)
        listenerLimits.report(to: broker.memory)
        reactor.report(to: broker.memory)
        let state = NodeState(started: started)
        httpListener = open.http
        watcher = ListenerWatcher(broker, limits: listenerLimits, rates: reactor.connectionRates, tls: tls, disk: disks[0], ownClusterValues: settings.ownClusterValues, logger: logger)
        let secured = reactorSettings.tls[TLSListenerSettings.httpName].map { (listener: $0, refusals: reactor.refusals) }
        let https = { (port: Listener?) in port.map(settings.usesTLS) == true ? secured : nil }
        let routes = HTTPRoutes(features, reactor, state, settings: settings, logger: logger)
        // The registry has the many clients.
        let forConsole = open.registry == nil ? budget.httpConnections : max(64, budget.httpConnections / 8)
        http = open.http.map { _ in
            let routes = routes.ofHTTPPort(limits, connectionsMax: forConsole, console: console, joins: joins)
            return HTTPServer(open.ofHTTP, tls: https(settings.httpListener), connectionsMax: forConsole, budget: broker.config.memoryBudget, admitBody: routes.admitBody, respond: routes.respond)
        }
        if let listener = open.registry, let registry {
            let count = max(64, budget.httpConnections - forConsole)
            let routes = registry(routes.host(at: listener, connectionsMax: count))
            self.registry = (
                listener, HTTPServer(open.ofRegistry, tls: https(settings.registryListener), connectionsMax: count, budget: broker.config.memoryBudget, isAllAPI: true, admitBody: routes.admitBody, respond: routes.respond)
            )
        } else {
            self.registry = nil
        }
        self.settings = settings
        self.features = features
        listeners = open.clients
        controllerListeners = open.controllers
        zookeeperListeners = open.zookeepers
        self.reactor = reactor
        self.disks = all
        self.logger = logger
        self.state = state
        addresses = open.all.map(\.description).joined(separator: ",")
        self.budget = budget
        connectionLimits = limits
    }

    /// Blocks until the broker has joined its cluster, or cannot.
    /// - Returns: the cluster's values, if the node has started with others. Stop it then, and start another.
    package func waitForNewerSettings() -> [String: String]? {
        guard case .failed(let error) = reactor.gate.wait() else { return nil }
        return error.newerSettings
    }

    /// Blocks until clients are answered: until the quorum has let the broker in, and its partitions are there.
    ///
    /// - Returns: false when it was stopped before.
    /// - Throws: why the broker cannot run.
    package func waitUntilReady() throws(SettingsProblems) -> Bool {
        switch reactor.gate.wait() {
        case .stopped: return false
        case .failed(let error):
            throw SettingsProblems(place: "broker", message: error.description)
        case .up: break
        }
        watcher.checkNow()
        StoredConfigs.logOverrides(of: settings, in: broker, to: logger)
        if !reactor.startDataLoops(of: features) { return false }
        reactor.startWatchdog(limitMs: broker.health.timeoutMs) { [broker] in broker.topology.current().image.brokersByID.count > 1 }
        _ = state.enter(.ready)
        let milliseconds = (SystemClock.instant() - state.started) / 1_000_000
        logger.info(
            "The broker is ready.",
            metadata: [
                "broker.id": "\(settings.nodeID)", "cluster.id": "\(broker.clusterID)",
                "listeners": "\(addresses)",
                "log.dirs": "\(settings.logDirs.joined(separator: ","))",
                "data.loops": "\(settings.reactor.dataLoops)",
                "connections.max": "\(connectionLimits.countMax)", "open.files.max": "\(budget.filesPerDisk)",
                "cpus": "\(HostResources.current.cpus)", "memory.bytes": "\(HostResources.current.memoryBytes)",
                "memory.budget.bytes": "\(broker.config.memoryBudget.bytes)",
                "start.ms": "\(milliseconds)",
            ])
        return true
    }

    package var isReady: Bool { state.phase == .ready }

    package var isStopping: Bool { state.phase == .stopping }

    package func post(_ mail: Mail) { reactor.post(mail) }

    /// Blocks while the broker runs.
    /// - Returns: why it cannot go on, and must be stopped; nil: it was.
    package func waitForFailure() -> String? { reactor.gate.waitForEnd()?.description }

    /// `needletail ready id=1 pid=4711 kafka=127.0.0.1:9092 http=127.0.0.1:8080 zookeeper=127.0.0.1:2181`
    package var readyLine: String {
        var line = "needletail ready id=\(settings.nodeID) pid=\(getpid())"
        for (index, listener) in listeners.enumerated() {
            line +=
                index == 0
                ? " kafka=\(listener.shownAddress)"
                : " kafka.\(listener.name.lowercased())=\(listener.shownAddress)"
        }
        if listeners.isEmpty, let listener = controllerListeners.first { line += " controller=\(listener.shownAddress)" }
        if let httpListener { line += " http=\(httpListener.address)" }
        if !zookeeperListeners.isEmpty {
            line += " zookeeper=\(zookeeperListeners.map(\.shownAddress).joined(separator: ","))"
        }
        if let registry { line += " registry=\(registry.listener.address)" }
        return line
    }

    /// Ends gracefully: no new connections or requests, running ones answered within `grace`, then everything
    /// made durable and the shutdown marked clean. The directories are another broker's to use then.
    ///
    /// - Returns: false when something holds it up for longer than anybody waits for: a request its loop, or a disk what is
    ///   to be written. The process is to end at once then, as if it had been killed; the next start recovers.
    @discardableResult
    package func stop(graceMs: Int64 = 2000) -> Bool {
        let start = SystemClock.instant()
        let wasReady = state.enter(.stopping) == .ready
        let limit = start.adding(milliseconds: wasReady ? Self.stopMaxMs : Self.startEndsMs)
        logger.info("Shutting down.")
        reactor.gate.open(.stopped)
        // The next start uses the copy of the stored settings, which may have changed a moment ago.
        if wasReady { watcher.checkNow(by: start.adding(milliseconds: graceMs)) }
        watcher.stop()
        reactor.stopWatchdog()
        settings.saslServices.stop()
        if wasReady { handOver(graceMs: graceMs) }
        let isDone = reactor.finishLoops(by: SystemClock.instant().adding(milliseconds: graceMs), drainMs: Self.drainMs) && reactor.finishControl(by: limit)
        objectStore?.stop()
        if isDone { waitToLeave(until: min(limit, SystemClock.instant().adding(milliseconds: graceMs))) }
        guard isDone, reactor.finishQuorum(by: limit) else {
            logger.error("The broker did not shut down cleanly; the next start recovers its logs.")
            return false
        }
        http?.stop()
        registry?.server.stop()
        Self.release(disks)
        logger.info(
            "The broker has stopped.", metadata: ["stop.ms": "\((SystemClock.instant() - start) / 1_000_000)"]
        )
        return true
    }

    /// Below the half minute after which Kubernetes kills what does not end.
    private static let stopMaxMs: Int64 = 25_000
    private static let drainMs: Int64 = 5_000
    /// A broker that was not up yet has little to make durable.
    private static let startEndsMs: Int64 = 5_000

    /// Other brokers take over its partitions, before its clients are let go.
    private func handOver(graceMs: Int64) {
        reactor.post(.control(StopNotice(controllerWaitMs: graceMs)))
        // Only a control loop that hangs misses this.
        let deadline: Instant = SystemClock.instant().adding(milliseconds: graceMs + QuorumShared.handoverMaxMs + 1000)
        Self.wait(until: deadline) { broker.quorum.hasHandedOver }
    }

    /// The quorum closes the broker's session, and hands the leadership over; if it cannot, others will notice.
    private func waitToLeave(until deadline: Instant) { Self.wait(until: deadline) { broker.quorum.hasLeft } }

    private static func wait(until deadline: Instant, _ isDone: () -> Bool) {
        while !isDone(), SystemClock.instant() < deadline { usleep(2000) }
    }

    // MARK: - The parts

    private static func start(
        _ reactor: Reactor, _ config: BrokerConfig, _ disks: [any Disk], _ journals: [any Disk], _ settings: BrokerSettings
    ) throws(SettingsProblems) -> Features {
        var generator = SystemRandomNumberGenerator()
        let seed = generator.next()
        do throws(StartError) {
            let start = try BrokerStart(
                config: config, disks: disks, journals: journals, random: &generator, seed: seed,
                zookeeperSecurity: settings.zookeeperSecurity)
            try reactor.startMetadataLoops(start, recoveryThreads: settings.recoveryThreads)
            return start.features
        } catch {
            throw SettingsProblems(place: "log.dirs", message: error.description)
        }
    }

    /// What clients and other replicas are told; a listener on every address is known by the machine's name.
    private static func endpoints(_ advertised: [Listener], _ listeners: [Listener]) -> [BrokerConfig
        .Endpoint]
    {
        advertised.map { told in
            let port = told.port == 0 ? listeners.first { $0.name == told.name }?.port ?? 0 : told.port
            return BrokerConfig.Endpoint(
                listener: told.name, host: told.host.isEmpty ? hostName() : told.host, port: Int32(port))
        }
    }

    static func hostName() -> String {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) { name in
            gethostname(name.baseAddress!, 255) == 0 ? String(cString: name.baseAddress!) : "localhost"
        }
    }
}

extension BrokerSettings {
    /// The admin clients of a controller-only node are those of its controller listeners.
    var listenersOfClients: [Listener] { broker.isControllerOnly ? controllerListeners : listeners }

    func authenticatesClients(of listener: Listener) -> Bool {
        let security = broker.security[listener.name]
        let needsCertificate = tls.contains { $0.name == listener.name && $0.settings.clientAuthentication == .required }
        return !security.allowsPlaintext && (security.securityProtocol.usesSASL || needsCertificate)
    }
}

/// Whether the broker answers, and since when it runs.
final class NodeState: Sendable {
    /// In this order; one that is stopped early is never ready.
    enum Phase: UInt8 { case starting, ready, stopping }

    let started: Instant
    private let raw = Atomic(Phase.starting.rawValue)

    init(started: Instant) { self.started = started }

    var phase: Phase { Phase(rawValue: raw.load(ordering: .acquiring))! }

    /// - Returns: the phase before.
    func enter(_ phase: Phase) -> Phase {
        Phase(rawValue: raw.max(phase.rawValue, ordering: .acquiringAndReleasing).oldValue)!
    }
}

/// How the process's descriptors are shared out between connections and files. The soft limit is raised to
/// the hard one.
struct DescriptorBudget {
    let connections: Int
    /// What `max.connections` can be raised to at run time.
    let connectionsCeiling: Int
    let filesPerDisk: Int
    /// For the controller listeners, where every node holds a connection to each voter. Clients cannot take them.
    let controllerConnections: Int
    /// The first 64 share the reserve.
    let httpConnections: Int
    private static let reserve = 64

    init(connectionsMax: Int, disks: Int) {
        let total = Int(nt_raise_descriptor_limit())
        controllerConnections = min(2048, max(64, total / 16))
        httpConnections = min(8192, max(Self.reserve, (total - 4096) / 3))
        let limit = total - httpConnections - controllerConnections
        // Files come first to a third of what there is: without them there is nothing to serve.
        let files = min(8192, max(64, limit / 3))
        connections = max(16, min(connectionsMax, limit - files))
        filesPerDisk = max(32, min(8192, limit - connections) / max(1, disks))
        connectionsCeiling = max(connections, limit - filesPerDisk * max(1, disks))
    }
}
