import Assembly
import Controller
import HashTreeCollections
import Metadata
import Vocabulary

/// The real controller of four brokers and one partition. Its states are numbered, and each command is decided once for each.
final class ModelController {
    enum Command: Hashable {
        case fence(BrokerID)
        case unfence(BrokerID)
        /// What a broker sends between its start and its first report.
        case start(BrokerID, ModelReplica.Volume)
        case assignDirectory(BrokerID)
        case alterISR([BrokerID])
        case setCaching(Bool)
        case move
        case shutDown(BrokerID)
        case electPreferred
        case report([ModelReport], hasWaited: Bool)
        case electUnclean([ModelReport])
    }

    struct State {
        fileprivate let image: ClusterImage
        let partition: PartitionState
        let cachesWrites: Bool
        let stopping: [BrokerID]
        /// Equal for states that differ only in their epochs.
        let shape: Int
    }

    private struct Identity: Hashable {
        var partition: PartitionState
        let fenced: [Bool]
        let stopping: [Bool]
        let cachesWrites: Bool
    }

    private struct Transition: Hashable {
        let from: Int
        let command: Command
    }

    static let brokers: [BrokerID] = [1, 2, 3, 4]
    private static let topic: String = "t"

    private(set) var states: [State] = []
    private var numbers: [Identity: Int] = [:]
    private var shapes: [Identity: Int] = [:]
    private var transitions: [Transition: Int] = [:]
    private var controller: Controller = Controller(seed: 1, catalogues: .all)
    private var key: TopicIDPartition = TopicIDPartition(topic: .zero, partition: 0)

    /// In state 0, broker 1 leads, and 2 and 3 are in sync.
    init(inSyncMin: Int, cachesWrites: Bool) {
        decide(.formatCluster(clusterID: "model", features: FeatureRange.served.map { ($0.name, $0.max) }))
        for id in Self.brokers { execute(.start(id, .intact)) }
        let configs: [(name: String, value: String?)] = [
            ("min.insync.replicas", "\(inSyncMin)"), ("write.caching", "\(cachesWrites)"),
        ]
        decide(
            .createTopics(
                [NewTopic(name: Self.topic, assignments: [(0, [1, 2, 3])], configs: configs)],
                validateOnly: false))
        key = TopicIDPartition(topic: controller.image.topic(named: Self.topic)!.id, partition: 0)
        _ = number()
    }

    func state(after command: Command, in number: Int) -> Int {
        let transition = Transition(from: number, command: command)
        if let known = transitions[transition] { return known }
        controller = Controller(image: states[number].image, seed: 1, catalogues: .all)
        execute(command)
        let next: Int = self.number()
        transitions[transition] = next
        return next
    }

    private func execute(_ command: Command) {
        switch command {
        case .fence(let id): decide(.fenceBroker(id, epoch: epoch(id)))
        case .unfence(let id): decide(.unfenceBroker(id, epoch: epoch(id)))
        case .start(let id, let volume):
            let broker = NewBroker(
                id: id, clusterID: "model",
                incarnation: UUID128(high: 1, low: UInt64(controller.image.nextBrokerEpoch + 1)),
                endpoints: [BrokerEndpoint(name: "PLAINTEXT", host: "host", port: 1, securityProtocol: 0)],
                directories: [directory(of: id)], features: FeatureRange.served, startsFenced: true,
                stoppedCleanly: false)
            decide(.registerBroker(broker))
            if volume != .intact {
                assign(id, to: volume == .wiped ? ReplicaDirectory.emptied : ReplicaDirectory.lost)
                assign(id, to: directory(of: id))
            }
            execute(.unfence(id))
        case .assignDirectory(let id): assign(id, to: directory(of: id))
        case .alterISR(let isr):
            let proposal = PartitionProposal(
                partition: key, leaderEpoch: partition.leaderEpoch, partitionEpoch: partition.partitionEpoch,
                isr: isr.map { ($0, -1) })
            decide(.alterPartitions(partition.leader, epoch: epoch(partition.leader), [proposal]))
        case .setCaching(let isOn):
            let change = ConfigAlteration(
                resource: .topic(Self.topic), changes: [("write.caching", .set, "\(isOn)")])
            decide(.incrementalAlterConfigs([change], validateOnly: false))
        case .move:
            decide(
                .reassignPartitions(
                    [.init(topic: Self.topic, partition: 0, replicas: [4, 2, 3])], allowsFactorChange: true))
        case .shutDown(let id): decide(.startBrokerShutdown(id, epoch: epoch(id)))
        case .electPreferred: decide(.electLeaders(nil, unclean: false))
        case .report(let reports, let hasWaited):
            let last: LogReport = collect(reports, hasWaited: hasWaited)
            decide(.reportLogs(reports.last!.broker, epoch: epoch(reports.last!.broker), [last]))
        case .electUnclean(let reports):
            _ = collect(reports, hasWaited: false)
            decide(.electLeaders(nil, unclean: true))
        }
    }

    /// - Returns: the last report.
    private func collect(_ reports: [ModelReport], hasWaited: Bool) -> LogReport {
        let sent: [LogReport] = reports.map {
            LogReport(
                partition: key, leaderEpoch: partition.leaderEpoch, condition: $0.condition, end: $0.log.end,
                highWatermark: $0.highWatermark, epochs: $0.log.epochs)
        }
        for (id, report) in zip(reports.map(\.broker), sent) {
            controller.collect(
                [report], from: id, epoch: epoch(id), at: Instant(nanoseconds: 0), waitMs: hasWaited ? 0 : 1)
        }
        return sent.last!
    }

    private func assign(_ id: BrokerID, to directory: UUID128) {
        decide(
            .setDirectories(id, epoch: epoch(id), [DirectoryAssignment(partition: key, directory: directory)])
        )
    }

    private func decide(_ command: MetadataCommand) {
        do {
            let offset: Offset = controller.image.lastOffset + 1
            controller.replay(try controller.decide(command, at: 0).records, at: offset)
            controller.committed(upTo: offset)
        } catch {
            invariantFailed("the controller refused a command of the model: \(error)")
        }
    }

    private func number() -> Int {
        let image: ClusterImage = controller.image
        var identity = Identity(
            partition: partition, fenced: image.brokersByID.map(\.isFenced),
            stopping: image.brokersByID.map(\.isShuttingDown),
            cachesWrites: image.config(.topic(Self.topic))["write.caching"] == "true")
        identity.partition.partitionEpoch = 0
        if let known = numbers[identity] { return known }
        numbers[identity] = states.count
        (identity.partition.leaderEpoch, identity.partition.election) = (0, ElectionStatus())
        (identity.partition.uncleanEpoch, identity.partition.unverifiedEpoch) = (nil, nil)
        let shape: Int = shapes[identity] ?? shapes.count
        shapes[identity] = shape
        states.append(
            State(
                image: image, partition: partition, cachesWrites: identity.cachesWrites,
                stopping: image.brokersByID.filter(\.isShuttingDown).map(\.id), shape: shape))
        return states.count - 1
    }

    private var partition: PartitionState { controller.image.partitions[key]! }
    private func epoch(_ id: BrokerID) -> Int64 { controller.image.brokers[id]!.epoch }
    private func directory(of id: BrokerID) -> UUID128 { UUID128(high: 2, low: UInt64(id.value)) }
}
