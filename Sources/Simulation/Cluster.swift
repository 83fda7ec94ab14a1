import HashTreeCollections
import Metadata
import Partitions
import Requests
import SimulatedDisk
package import Vocabulary

/// Brokers, their machines, the network between them and their clients, in one world.
///
/// For random runs, by `Simulation`, and for scenarios by hand: `cluster.node(2).crash(.power)`, `cluster.run(forMs: 500)`.
package final class Cluster {
    package let world: World
    package let network: SimulatedNetwork
    package let workload: Workload
    package private(set) var nodes: [SimulatedNode] = []
    /// So many nodes, from the first on, have no broker role.
    var controllerOnlyCount = 0
    package private(set) var clients: [ZnodeClient] = []
    /// False once their history has been checked.
    var hasZnodeClients = true
    package let kafka: KafkaWorkload
    package private(set) var kafkaClients: [KafkaClient] = []
    private var checker = ReplicaChecker()
    private var partitionChecker: PartitionChecker
    private var occasions = OccasionWatch()
    private var features = FeatureWatch()
    /// Nil in runs without topics of the ledger.
    var topics: TopicWorkload?
    /// The command that is running.
    var commandTransport: SimulatedTransport?
    /// What new Kafka clients log in as. Nil: the listener has no SASL.
    var kafkaUser: SimulatedUser?
    /// The newest history id that any broker has had.
    private(set) var history: UUID128?
    /// Nil in runs without share groups.
    var shares: ShareWorkload?
    /// Nil in runs without tiered storage.
    var store: SimulatedStore?
    /// Nil in runs without ACL changes.
    var access: AccessWorkload?
    var schemas: SchemaWorkload?
    var applications: ApplicationWorkload?
    /// Set during a sickness.
    var progress: ProgressChecker?
    var mayPreallocate: Bool = false
    var pendingCrash: CrashBetweenWrites?
    /// Who changes the voters, if anybody does.
    var quorumOperator: QuorumOperator?
    /// Called with each stroke of fate that is due.
    package var onFault: ((Fault) -> Void)?
    /// Called with each occasion for a stroke that is aimed.
    var onOccasion: ((Occasion) -> Void)?
    /// Carries out an operator's wish: a change of voters, a transfer.
    package var onOperator: ((Fault) -> Void)?
    /// Puts an empty disk in the place of a machine's last.
    var onReplace: ((SimulatedNode) -> Void)?
    /// Called with each inspection.
    package var onInspect: (() -> Void)?
    private var inspectEveryMs: Int64 = 0
    /// The last change of the metadata that any broker has heard of.
    private var newestMetadata: Offset = -1

    package init(world: World, network: NetworkOptions, workload: WorkloadOptions) {
        self.world = world
        self.network = SimulatedNetwork(world: world, options: network)
        self.workload = Workload(world: world, options: workload)
        kafka = KafkaWorkload(world: world, options: workload.kafka)
        partitionChecker = PartitionChecker(comparesBytes: !workload.kafka.mayRot)
    }

    // MARK: - Building

    /// A machine more, with empty disks; not started.
    @discardableResult
    package func addNode(disks: Int = 1, boot: @escaping SimulatedNode.Boot) -> SimulatedNode {
        let number = nodes.count + 1
        let node = SimulatedNode(
            number: number, world: world, network: network,
            disks: (0..<disks).map { SimulatedDisk(name: "/broker\(number)/disk\($0)") }, boot: boot)
        node.willGoDown = { [unowned self] in partitionChecker.look(at: nodes, world: world) }
        nodes.append(node)
        return node
    }

    @discardableResult
    package func addClient(port: UInt16) -> ZnodeClient {
        let client = ZnodeClient(
            number: clients.count + 1, workload: workload, network: network, servers: nodes.map(\.host),
            port: port)
        clients.append(client)
        return client
    }

    @discardableResult
    package func addKafkaClient(port: UInt16, isWorker: Bool = false, line: Int32? = nil) -> KafkaClient {
        let client = KafkaClient(
            number: kafkaClients.count + 1, workload: kafka, network: network, servers: brokerNodes.map(\.host),
            port: port, isWorker: isWorker, line: line)
        client.user = kafkaUser
        kafkaClients.append(client)
        return client
    }

    var brokerNodes: ArraySlice<SimulatedNode> { nodes.dropFirst(controllerOnlyCount) }

    package func node(_ number: Int) -> SimulatedNode { nodes[number - 1] }

    // MARK: - Running

    /// Runs until that point, or something fails, or `isDone` says so (asked after each happening).
    /// - Returns: whether `isDone` was fulfilled.
    @discardableResult
    package func run(until end: Instant, isDone: () -> Bool = { false }) -> Bool {
        while world.failure == nil {
            if isDone() { return true }
            guard let happening = world.next(before: end) else { return isDone() }
            handle(happening)
            deliverNotices()
        }
        return false
    }

    @discardableResult
    package func run(forMs milliseconds: Int64, isDone: () -> Bool = { false }) -> Bool {
        run(until: world.now.adding(milliseconds: milliseconds), isDone: isDone)
    }

    /// From now on, all invariants of all replicas are checked so often.
    package func inspect(everyMs milliseconds: Int64) {
        inspectEveryMs = milliseconds
        world.schedule(.inspect, afterMicroseconds: milliseconds * 1000)
    }

    private func handle(_ happening: Happening) {
        switch happening {
        case .turn(let broker, let life, let loop):
            let node = node(broker)
            let version = node.topologyVersion
            step(broker) { node.takeTurn(life: life, loop: loop) }
            access?.checker.observe(node)
            if node.topologyVersion != version, let offset = node.topology?.image.lastOffset, offset > newestMetadata {
                (newestMetadata, history) = (offset, node.topology?.image.history?.id)
                partitionChecker.look(at: nodes, world: world)
            }
            // Only the first loop changes the metadata replica.
            if loop == 0, let probe = node.probe {
                checker.look(at: node, probe, world: world)
                for occasion in occasions.look(at: node, probe) { onOccasion?(occasion) }
            }
        case .synced(let broker, let life, let sync): node(broker).syncDone(life: life, sync: sync)
        case .worked(let broker, let life, let work): step(broker) { node(broker).step(life: life, work: work) }
        case .network(let what): network.handle(what)
        case .client(let number) where number >= KafkaClient.firstHost:
            kafkaClients[number - KafkaClient.firstHost].clockRang()
        case .client(let number): if hasZnodeClients { clients[number - 1].clockRang() }
        case .fault(let fault): onFault?(fault)
        case .timer(let id): world.fire(timer: id)
        case .inspect:
            for node in nodes { node.probe?.checkInvariants() }
            partitionChecker.look(at: nodes, world: world)
            topics?.checkInSyncReplicas()
            topics?.topicOperator.settleSwitches(isFinal: false)
            for node in nodes where !mayPreallocate { world.check("broker \(node.number)") { () throws(Violation) in try ReservationBound.check(node) } }
            for node in nodes { world.check("broker \(node.number)") { () throws(Violation) in try node.checkWriteBudgets() } }
            features.look(at: self)
            progress?.check()
            onInspect?()
            inspect(everyMs: inspectEveryMs)
        }
    }

    private func step(_ broker: Int, _ body: () -> Void) {
        guard let pending = pendingCrash, pending.node.number == broker else { return body() }
        guard pending.interrupts(body) else { return }
        pendingCrash = nil
        world.overlaps.mark(.fault(FaultOptions.Kind.crashBetweenWrites.rawValue), at: world.now)
        onFault?(pending.crash)
    }

    private func deliverNotices() {
        while true {
            let notices = network.takeNotices()
            if notices.isEmpty { return }
            for (host, notice) in notices {
                if host == QuorumOperator.host {
                    quorumOperator?.take(notice)
                } else if host == SimulatedTransport.host {
                    commandTransport?.take(notice)
                } else if host > SimulatedTransport.host {
                    applications?.take(notice, for: host)
                } else if host >= .client(KafkaClient.firstHost) {
                    kafkaClients[host.number - HostID.client(KafkaClient.firstHost).number].take(notice)
                } else if host.number > 1000 {
                    if hasZnodeClients { clients[host.number - 1001].take(notice) }
                } else {
                    node(host.number).take(notice)
                }
            }
        }
    }

    // MARK: - What it has come to

    /// The replicas that run and take part.
    package var probes: [(node: SimulatedNode, probe: any ReplicaProbe)] {
        nodes.compactMap { node in node.probe.map { (node, $0) } }
    }

    package var leader: SimulatedNode? {
        probes.filter { $0.probe.isLeader }.max { $0.probe.term < $1.probe.term }?.node
    }

    /// Every replica runs, one leads, and all have applied the same to the end.
    package var isConverged: Bool {
        let probes = probes
        guard probes.count == nodes.count, let first = probes.first else { return false }
        guard probes.filter({ $0.probe.isLeader }).count == 1 else { return false }
        return probes.allSatisfy {
            $0.probe.failureReason == nil && $0.probe.appliedOffset == first.probe.appliedOffset
                && $0.probe.committedOffset == first.probe.committedOffset
                && $0.probe.appliedOffset == $0.probe.committedOffset
                && $0.probe.appliedOffset >= checker.committedEnd
        }
    }

    /// Converged replicas have equal states.
    package func compareReplicas() { checker.compare(probes, world: world) }

    /// And so are partitions: their replicas, and what their leaders know.
    package func comparePartitions() {
        verifyLogs()
        partitionChecker.checkLeaders(nodes, world: world)
    }

    /// Reads all logs again: every in-sync replica has every committed batch.
    func verifyLogs() { partitionChecker.verifyLogs(of: nodes, world: world) }

    func isInSync(_ partition: Partition, on node: SimulatedNode) -> Bool { partitionChecker.isInSync(partition, on: node) }

    func noteLedgerTopics(_ specs: [TopicSpec]) {
        if specs.contains(where: \.cachesWrites) {
            partitionChecker.cachesWrites = true
            for node in nodes.dropLast() { node.keepsPageCache = true }
        }
        partitionChecker.ledgerTopics = Set(specs.map(\.name) + [BackupCommands.copyName])
        partitionChecker.uncleanTopics = Set(specs.filter(\.isUnclean).map(\.name))
        kafka.pinnedTopics = partitionChecker.uncleanTopics
    }

    /// The operator gives up some of its committed records.
    func allowTruncation(of topic: String) {
        partitionChecker.uncleanTopics.insert(topic)
        for node in nodes { node.mayTruncateCommitted = true }
    }

    /// Also of brokers that are down.
    var newestImageEver: ClusterImage? { partitionChecker.newest }

    func highestLogStart(of id: TopicPartition) -> Offset? {
        partitionChecker.look(at: nodes, world: world)
        return knownLogStart(of: id)
    }

    /// As of the last inspection.
    func knownLogStart(of id: TopicPartition) -> Offset? {
        newestImageEver?.topicIDs[id.topic].flatMap { partitionChecker.highestStarts[TopicIDPartition(topic: $0, partition: id.partition)] }
    }

    func highestHighWatermark(of id: TopicPartition) -> Offset? {
        partitionChecker.look(at: nodes, world: world)
        return newestImage?.topicIDs[id.topic].map { partitionChecker.highest[TopicIDPartition(topic: $0, partition: id.partition)] ?? 0 }
    }

    /// Whether some committed records may exist on this broker alone.
    func holdsOnlyCopy(_ node: SimulatedNode) -> Bool { partitionChecker.holdsOnlyCopy(node) }

    /// The broker's storage was damaged, so its term may go back and its replicas no longer count as copies.
    func storageChanged(on node: SimulatedNode) {
        checker.forget(broker: node.number)
        partitionChecker.forgetCopies(on: node)
        topics?.storageChanged()
    }

    /// A quorum recovery rewrites the metadata log. What clients were promised still holds.
    func beginNewHistory() { checker = ReplicaChecker() }

    /// The end of the committed metadata log.
    var committedEnd: Offset { checker.committedEnd }

    /// Every broker serves and has caught up, and every replica is in sync.
    var isHealthy: Bool { nodes.allSatisfy { $0.isUp && !$0.isCatchingUp } && leader != nil && isWhole }

    /// The cluster has noticed that the broker is away, and others lead all that it has.
    func canDoWithout(_ broker: Int) -> Bool {
        let id = BrokerID(Int32(broker))
        guard let image = newestImage, image.brokers[id]?.isFenced == true else { return false }
        return image.partitions.values.allSatisfy { !$0.replicas.contains(id) || !$0.isr.contains(id) && $0.leader != .none }
    }

    /// Whether that broker is the coordinator of the workers' group.
    func coordinatesGroups(_ host: HostID) -> Bool {
        guard let image = newestImage, let id = image.topicIDs[TopicName.consumerOffsets] else { return false }
        let index = CoordinatorKind.partition(of: KafkaClient.group, count: image.topic(id)?.partitionCount ?? 1)
        let leader = image.partition(id, index)?.leader
        // A broker behind the balancer forwards to the leader that it knows.
        if kafka.options.isBalanced { return node(host.number).topology?.image.partition(id, index)?.leader == leader }
        return leader?.value == Int32(host.number)
    }

    func mayReachFormerLeader(of place: TopicIDPartition, at server: HostID) -> Bool {
        guard let state = newestImage?.partition(place.topic, place.partition) else { return false }
        if !kafka.options.isBalanced { return state.leader != node(server.number).id }
        return nodes.contains { $0.id != state.leader && $0.topology?.topic(id: place.topic)?.partition(place.partition)?.isLed == true }
    }

    var staleHighWatermarks: [String] { partitionChecker.staleHighWatermarks(on: nodes) }

    var newestImage: ClusterImage? { nodes.compactMap { $0.topology?.image }.max { $0.lastOffset < $1.lastOffset } }

    /// Every partition has all of its replicas, more than one, in sync on brokers that run and know of it.
    var isWhole: Bool {
        // While all brokers are starting, their images are empty and say nothing about the logs on their disks.
        guard let image = newestImage, image.lastOffset >= 0 else { return false }
        return nodes.allSatisfy { $0.topology?.image.lastOffset == image.lastOffset }
            && image.partitions.values.allSatisfy { $0.replicas.count > 1 && $0.isr.count == $0.replicas.count }
    }

    private var outOfSync: String {
        guard let image = newestImage else { return "" }
        return image.partitions.sorted { $0.key < $1.key }.filter { $0.value.isr.count < $0.value.replicas.count }
            .map { "; out of sync \($0.key): \($0.value)" }.joined()
    }

    /// In words, for a run that does not converge.
    package var standing: String {
        nodes.map { node in
            guard let probe = node.probe else {
                return "broker \(node.number): \(node.state)" + (node.startFailure.map { " (\($0))" } ?? "")
            }
            return
                "broker \(node.number): \(probe.isLeader ? "leads" : "follows") term \(probe.term), committed "
                + "\(probe.committedOffset), applied \(probe.appliedOffset)"
                + (node.isUp ? "" : ", not up")
                + (probe.failureReason.map { ", failed: \($0)" } ?? "")
        }.joined(separator: "; ")
            + outOfSync + "; clients: "
            + clients.map { client in
                let waits = client.oldestRequest.map { ", waits for \($0) of \(client.inFlight)" } ?? ""
                return "\(client.number) \(client.isConnected ? "connected" : "disconnected")\(waits)"
            }.joined(separator: ", ")
    }
}
