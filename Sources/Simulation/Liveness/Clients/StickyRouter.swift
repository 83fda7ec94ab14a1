import Messages
import Vocabulary
import Wire

/// Routes requests as real clients do, using only what brokers have told it.
///
/// It keeps a leader or coordinator until that returns a routing error, closes the connection or times out.
/// Like librdkafka, it sends lookups on the most recently used connection, often to the broker that just failed.
final class StickyRouter {
    enum Target: Hashable {
        case leader(partition: Int32)
        case coordinator(CoordinatorConnection.Kind, key: String)
        case anyBroker
    }

    /// librdkafka's `socket.timeout.ms`.
    static let timeoutMs: Int64 = 60_000
    /// REQUEST_TIMED_OUT and NOT_ENOUGH_REPLICAS are retried at the same broker.
    private static let routingErrors: Set<ErrorCode> = [
        .notLeaderOrFollower, .leaderNotAvailable, .unknownTopicOrPartition, .unknownTopicId,
        .kafkaStorageError,
        .fencedLeaderEpoch, .unknownLeaderEpoch, .notCoordinator, .coordinatorNotAvailable,
    ]

    private let topic: String
    private let meter: ProgressMeter?
    private var routes: [Target: HostID] = [:]
    private var leaderEpochs: [Int32: Int32] = [:]
    /// The most recently used broker is last.
    private var usedBrokers: [HostID] = []
    private var dialed: HostID?
    private var isRetrying = false

    init(topic: String, meter: ProgressMeter?) { (self.topic, self.meter) = (topic, meter) }

    /// The client's pause, shortened to `retry.backoff.ms` after a failure.
    func pauseMs(usually usual: Int) -> Int { isRetrying ? min(usual, 100) : usual }

    func leaderEpoch(of partition: Int32) -> Int32 { leaderEpochs[partition] ?? -1 }

    /// Sends the request, or else takes one step towards a connection to the target.
    func send<Request: RequestMessage>(
        _ request: Request, version: Int16, to target: Target, _ client: KafkaClient,
        errorCode: @escaping (Request.Response) -> Int16?,
        handle: @escaping (Request.Response, ErrorCode) -> Void
    ) {
        isRetrying = true
        guard let broker = connectedBroker(for: target, client) else { return }
        // The route stays forgotten if there is no response.
        routes[target] = nil
        transmit(request, version: version, to: broker, client) { [self] response in
            let error = ErrorCode(rawValue: errorCode(response) ?? 0) ?? .unknownServerError
            if !Self.routingErrors.contains(error) { routes[target] = broker }
            isRetrying = error != .none
            if isRetrying { meter?.failed("\(error)", at: broker) }
            handle(response, error)
        }
    }

    private func connectedBroker(for target: Target, _ client: KafkaClient) -> HostID? {
        if let broker = routes[target] {
            let previous = dialed.take()
            if client.isConnected(to: broker) { return broker }
            if previous == broker { routes[target] = nil } else { dialed = broker }
            return nil
        }
        guard let broker = (client.servers + usedBrokers).last(where: client.hasOpenConnection) else {
            _ = client.isConnected(to: client.servers.randomElement(using: &client.world.workload)!)
            return nil
        }
        switch target {
        case .anyBroker: return broker
        case .leader: refreshLeaders(at: broker, client)
        case .coordinator(let kind, let key): findCoordinator(kind, key: key, at: broker, client)
        }
        return nil
    }

    private func refreshLeaders(at broker: HostID, _ client: KafkaClient) {
        let wanted = MetadataRequest.MetadataRequestTopic(name: topic)
        let request = MetadataRequest(topics: [wanted], allowAutoTopicCreation: false)
        transmit(request, version: 12, to: broker, client) { [self] response in
            for partition in response.topics.first?.partitions ?? [] {
                let index = partition.partitionIndex
                // Clients ignore metadata that is older than theirs (KIP-320).
                guard partition.leaderEpoch >= leaderEpoch(of: index) else { continue }
                leaderEpochs[index] = partition.leaderEpoch
                routes[.leader(partition: index)] =
                    partition.leaderId < 0 ? nil : .broker(Int(partition.leaderId))
            }
        }
    }

    private func findCoordinator(
        _ kind: CoordinatorConnection.Kind, key: String, at broker: HostID, _ client: KafkaClient
    ) {
        let request = FindCoordinatorRequest(keyType: kind.rawValue, coordinatorKeys: [key])
        transmit(request, version: 4, to: broker, client) { [self] response in
            guard let found = response.coordinators.first, found.errorCode == 0 else { return }
            routes[.coordinator(kind, key: key)] = .broker(Int(found.nodeId))
        }
    }

    private func transmit<Request: RequestMessage>(
        _ request: Request, version: Int16, to broker: HostID, _ client: KafkaClient,
        handle: @escaping (Request.Response) -> Void
    ) {
        if usedBrokers.last != broker { usedBrokers = usedBrokers.filter { $0 != broker } + [broker] }
        meter?.sent("\(Request.self)", to: broker)
        client.ask(request, version: version, at: broker, patienceMs: Self.timeoutMs, handle)
    }
}
