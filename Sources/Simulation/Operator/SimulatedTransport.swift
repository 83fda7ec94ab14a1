import Admin
import Authentication
import Client
import Vocabulary

/// The product's admin clients of one command, on the simulated network. The cluster runs while they wait.
final class SimulatedTransport: AdminTransport {
    private struct Link {
        let client: Int
        let id: LinkID
        var isOpen: Bool = false
        var incoming: [UInt8] = []
        var outgoing: [UInt8] = []
    }

    static let host: HostID = HostID(2002)
    static let requestTimeoutMs: Int64 = 3000

    private(set) var machines: [AdminClient]
    let isResolving: Bool = false
    /// The command's transport to another cluster, whose events end a turn too.
    var other: SimulatedTransport?
    private unowned let cluster: Cluster
    private let diesAt: Instant
    private var links: [SocketID: Link] = [:]
    private var notices: [NetworkNotice] = []
    private var wakeAt: Instant

    /// Must end with `close`.
    init(to cluster: Cluster, clientCount: Int = 1, acceptsStaleMetadata: Bool, diesAt: Instant) {
        var settings = Client.Cluster.Settings(
            bootstrap: cluster.brokerNodes.shuffled(using: &cluster.world.workload).map {
                Client.Endpoint(
                    host: cluster.network.addresses.address(ofBroker: $0.number),
                    port: Int32(SimulatedBroker.kafkaPort))
            })
        (settings.requestTimeoutMs, settings.acceptsStaleMetadata) = (
            Self.requestTimeoutMs, acceptsStaleMetadata
        )
        if cluster.kafkaUser != nil {
            let user = SimulatedUser.admin
            settings.sasl = SASLLogin(.plain, user: user.rawValue, password: user.password)
        }
        (self.cluster, self.diesAt, wakeAt) = (cluster, diesAt, cluster.world.now)
        machines = Array(repeating: AdminClient(settings), count: clientCount)
        cluster.commandTransport = self
    }

    func close() {
        cluster.commandTransport = nil
        for socket in links.keys.sorted() { cluster.network.close(socket) }
    }

    func take(_ notice: NetworkNotice) { notices.append(notice) }

    // MARK: - AdminTransport

    var currentTime: Instant { cluster.world.now }
    /// The command's process has died, or the run has failed. Nothing is sent any more.
    var isInterrupted: Bool { currentTime >= diesAt || cluster.world.failure != nil }

    func with<Value>(_ index: Int, _ body: (inout AdminClient, Instant) -> Value) -> Value {
        defer { step(index, .woke) }
        return body(&machines[index], currentTime)
    }

    func perform(_ index: Int, _ body: (inout AdminClient, Instant) -> [LinkEffect]) {
        func socket(of id: LinkID) -> SocketID? { links.first { $1.client == index && $1.id == id }?.key }
        for effect in body(&machines[index], currentTime) where !isInterrupted {
            switch effect {
            case .connect(let id, let address, let port):
                let target = cluster.network.addresses.host(at: address) ?? HostID(999)
                let socket = cluster.network.dial(from: Self.host, to: target, port: UInt16(port))
                links[socket] = Link(client: index, id: id)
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

    func turn(until limit: Instant) {
        let next = max(min(limit, wakeAt, diesAt), Instant(nanoseconds: currentTime.nanoseconds + 1000))
        cluster.run(until: next) { !notices.isEmpty || other?.notices.isEmpty == false }
        for notice in exchange(&notices, with: []) { handle(notice) }
        guard currentTime >= wakeAt else { return }
        wakeAt = .distantFuture
        for index in machines.indices { step(index, .woke) }
    }

    // MARK: - The network

    private func step(_ index: Int, _ event: LinkEvent) { perform(index) { $0.step(event, at: $1) } }

    private func handle(_ notice: NetworkNotice) {
        switch notice {
        case .connected(let socket):
            guard let link = links[socket] else { return }
            links[socket]?.isOpen = true
            step(link.client, .opened(link.id))
            flush(socket)
        case .connectFailed(let socket, let reason), .closed(let socket, let reason):
            read(socket)
            guard let link = links.removeValue(forKey: socket) else { return }
            cluster.network.close(socket)
            step(link.client, .closed(link.id, reason: reason))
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
            perform(link.client) { $0.receive(frame.span.bytes, on: link.id, at: $1) }
        }
    }

    private func flush(_ socket: SocketID) {
        guard let link = links[socket], link.isOpen, !link.outgoing.isEmpty else { return }
        links[socket]?.outgoing.removeFirst(cluster.network.send(socket, link.outgoing))
    }
}
