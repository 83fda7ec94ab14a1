import Admin
import Authentication
import Client
import Messages
import PlacementAdmin
import Vocabulary
import Wire

/// The connection of one command: the product's own admin client, on the simulated network. The cluster runs while a
/// call waits.
final class CommandSession: SurveyConnection {
    /// The command's process has died, or the run has failed.
    struct Killed: Error {}

    private struct Link {
        let id: LinkID
        var isOpen: Bool = false
        var incoming: [UInt8] = []
        var outgoing: [UInt8] = []
    }

    static let host: HostID = HostID(2002)

    var coordinators: [AdminRoute: BrokerID]? = [:]
    let retryMs: Int64 = 3000
    let usesControllers: Bool = false
    private unowned let cluster: Cluster
    private let diesAt: Instant
    private var client: AdminClient
    private var links: [SocketID: Link] = [:]
    private var notices: [NetworkNotice] = []
    private var wakeAt: Instant = .distantFuture

    private init(_ cluster: Cluster, diesAt: Instant) {
        var settings = Client.Cluster.Settings(
            bootstrap: cluster.brokerNodes.shuffled(using: &cluster.world.workload).map {
                Client.Endpoint(
                    host: cluster.network.addresses.address(ofBroker: $0.number),
                    port: Int32(SimulatedBroker.kafkaPort))
            })
        (settings.requestTimeoutMs, settings.acceptsStaleMetadata) = (retryMs, true)
        if cluster.kafkaUser != nil {
            let user = SimulatedUser.admin
            settings.sasl = SASLLogin(.plain, user: user.rawValue, password: user.password)
        }
        (self.cluster, self.diesAt, client) = (cluster, diesAt, AdminClient(settings))
    }

    /// - Returns: nil if the command has failed or died.
    static func run<Value>(
        in cluster: Cluster, diesAt: Instant = .distantFuture, _ command: (CommandSession) throws -> Value
    ) -> Value? {
        let session = CommandSession(cluster, diesAt: diesAt)
        cluster.commandSession = session
        defer {
            cluster.commandSession = nil
            for socket in session.links.keys.sorted() { cluster.network.close(socket) }
        }
        do {
            try session.refresh(topics: [])
            return try command(session)
        } catch {
            cluster.world.note(.world, "the command failed:", text: "\(error)")
            return nil
        }
    }

    func take(_ notice: NetworkNotice) { notices.append(notice) }

    // MARK: - SurveyConnection

    var currentTime: Instant { cluster.world.now }
    var lostRequestCount: Int { client.cluster.lostRequestCount }
    var view: ClusterView { client.cluster.view }

    func prefer(_ id: BrokerID) { client.cluster.preferredBroker = id }

    func addUnlisted(_ brokers: [DescribeClusterResponse.DescribeClusterBroker]) {
        for broker in brokers {
            client.cluster.unlistedBrokers[BrokerID(broker.brokerId)] = Client.Endpoint(
                host: broker.host, port: broker.port)
        }
    }

    func pause() throws { try wait(upToMs: 100) { false } }

    func prepareRetry() throws {
        client.cluster.preferredBroker = nil
        client.refresh()
        try pause()
    }

    @discardableResult
    func refresh(topics: [String]?) throws -> ClusterView {
        let age = client.cluster.viewAge
        if let topics { client.follow(topics) } else { client.followAllTopics() }
        client.refresh()
        try wait(upToMs: retryMs) { client.cluster.viewAge != age }
        if client.cluster.viewAge == age { throw ClientError.timedOut }
        return view
    }

    func callEach<Request: RequestMessage>(
        _ request: Request, to targets: [Client.Cluster.Target], withinMs: Int64
    ) throws -> [Result<Request.Response, ClientError>] {
        try exchange(targets.map { (MessageCall(request), $0) }, withinMs: withinMs)
    }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Client.Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        let tokens = calls.map { client.ask($0, of: $1, at: currentTime) }
        var responses: [Int: Result<AdminClient.Answer, ClientError>] = [:]
        try wait(upToMs: withinMs ?? retryMs + 1000) {
            for token in tokens where responses[token] == nil { responses[token] = client.take(token) }
            return responses.count == tokens.count
        }
        return tokens.map { token in
            if responses[token] == nil { client.abandon(token) }
            return Result { () throws(ClientError) in
                try (responses[token] ?? .failure(.timedOut)).get().read(as: Request.Response.self)
            }
        }
    }

    // MARK: - The network

    private func wait(upToMs ms: Int64, isDone: () -> Bool) throws {
        let limit = currentTime.adding(milliseconds: ms)
        step(.woke)
        while !isDone(), currentTime < limit {
            let next = max(min(limit, wakeAt, diesAt), Instant(nanoseconds: currentTime.nanoseconds + 1000))
            cluster.run(until: next) { !notices.isEmpty }
            if currentTime >= diesAt || cluster.world.failure != nil { throw Killed() }
            for notice in Swift.exchange(&notices, with: []) { handle(notice) }
            guard currentTime >= wakeAt else { continue }
            wakeAt = .distantFuture
            step(.woke)
        }
    }

    private func step(_ event: LinkEvent) { perform(client.step(event, at: currentTime)) }

    private func handle(_ notice: NetworkNotice) {
        switch notice {
        case .connected(let socket):
            guard let link = links[socket] else { return }
            links[socket]?.isOpen = true
            step(.opened(link.id))
            flush(socket)
        case .connectFailed(let socket, let reason), .closed(let socket, let reason):
            read(socket)
            guard let link = links.removeValue(forKey: socket) else { return }
            cluster.network.close(socket)
            step(.closed(link.id, reason: reason))
        case .readable(let socket): read(socket)
        case .writable(let socket): flush(socket)
        case .accepted: break
        }
    }

    private func read(_ socket: SocketID) {
        links[socket]?.incoming += cluster.network.read(socket)
        while let link = links[socket], let length = KafkaFrame.length(link.incoming) {
            let frame = Array(link.incoming[4..<4 + length])
            links[socket]?.incoming.removeFirst(4 + length)
            perform(client.receive(frame.span.bytes, on: link.id, at: currentTime))
        }
    }

    private func flush(_ socket: SocketID) {
        guard let link = links[socket], link.isOpen, !link.outgoing.isEmpty else { return }
        links[socket]?.outgoing.removeFirst(cluster.network.send(socket, link.outgoing))
    }

    private func perform(_ effects: [LinkEffect]) {
        func socket(of id: LinkID) -> SocketID? { links.first { $1.id == id }?.key }
        for effect in effects {
            switch effect {
            case .connect(let id, let address, let port):
                let target = cluster.network.addresses.host(at: address) ?? HostID(999)
                links[cluster.network.dial(from: Self.host, to: target, port: UInt16(port))] = Link(id: id)
            case .send(let id, let bytes):
                guard let socket = socket(of: id) else { continue }
                links[socket]?.outgoing += bytes
                flush(socket)
            case .close(let id):
                guard let socket = socket(of: id) else { continue }
                links[socket] = nil
                cluster.network.close(socket)
            case .wake(let time): wakeAt = min(wakeAt, time)
            }
        }
    }
}
