import Messages
import Vocabulary
import Wire

/// An operator who changes the quorum's voters, by Kafka's own requests over a connection of his own; one request at a time.
///
/// He asks any broker that listens, and does not insist: a change that is refused, or whose answer is lost, is left at that.
final class QuorumOperator {
    static let host = HostID(2001)

    private let world: World
    private let network: SimulatedNetwork
    private let port: UInt16
    private var request: [UInt8]?
    private var changesVoters = false
    private var socket: SocketID?
    private var incoming: [UInt8] = []
    /// Nil: the listener has no SASL.
    var user: SimulatedUser?
    private var login: SimulatedLogin?
    private(set) var asked = 0
    private(set) var succeeded = 0

    init(world: World, network: SimulatedNetwork, port: UInt16) {
        self.world = world
        self.network = network
        self.port = port
    }

    func addVoter(
        _ id: Int32, directory: UUID128, listener: (name: String, host: String, port: UInt16),
        cluster: String, at server: HostID
    ) {
        let message = AddRaftVoterRequest(
            clusterId: cluster, timeoutMs: 10_000, voterId: id, voterDirectoryId: directory,
            listeners: [.init(name: listener.name, host: listener.host, port: listener.port)])
        ask(message, at: server)
    }

    func removeVoter(_ id: Int32, directory: UUID128, cluster: String, at server: HostID) {
        ask(RemoveRaftVoterRequest(clusterId: cluster, voterId: id, voterDirectoryId: directory), at: server)
    }

    /// Sends a request and runs the cluster until the response has come. Returns nil if none comes.
    func call<Request: RequestMessage>(_ message: Request, version: Int16, at server: HostID, in cluster: Cluster) -> Request.Response? {
        ask(message, version: version, at: server)
        changesVoters = false
        cluster.run(forMs: 3000) { socket == nil }
        guard let length = KafkaFrame.length(incoming) else { return nil }
        do {
            return try KafkaFrame.reply(Array(incoming[4..<4 + length]), to: Request.self, version: version).message
        } catch {
            world.fail("responses follow the protocol", "the operator got a response that cannot be decoded: \(error)")
            return nil
        }
    }

    private func ask(_ message: some RequestMessage, version: Int16 = 0, at server: HostID) {
        if let socket { network.close(socket) }
        request = KafkaFrame.request(message, version: version, correlationID: Int32(asked), clientID: "operator")
        if let user { (request, login) = (SimulatedLogin.frames(for: user) + request!, SimulatedLogin()) }
        changesVoters = true
        asked += 1
        incoming = []
        socket = network.dial(from: Self.host, to: server, port: port)
    }

    func take(_ notice: NetworkNotice) {
        switch notice {
        case .connected(let id) where id == socket:
            guard let request else { return }
            invariant(network.send(id, request) == request.count, "the operator's request does not fit the socket buffer")
        case .readable(let id) where id == socket:
            incoming += network.read(id)
            if login?.consume(&incoming, world: world) == false { return }
            guard incoming.count >= 4,
                incoming.count >= 4 + Int(incoming[0..<4].reduce(0) { $0 << 8 | UInt32($1) })
            else {
                return
            }
            if changesVoters { answered() }
            network.close(id)
            socket = nil
        case .connectFailed(let id, _) where id == socket: socket = nil
        case .closed(let id, _) where id == socket:
            network.close(id)
            socket = nil
        default: break
        }
    }

    /// Behind length and header (correlation id, no tags) stand throttle time and error code, of both answers.
    private func answered() {
        guard incoming.count >= 15 else {
            return world.fail("responses follow the protocol", "the operator got a response of \(incoming.count) bytes")
        }
        let code = Int16(incoming[13]) << 8 | Int16(incoming[14])
        if code == 0 { succeeded += 1 }
        world.note(.world, "operator response, error code", Int(code))
    }
}
