import Authentication
import Client
import Vocabulary

/// The connections of one process that runs the product's client machines, which it knows by their indexes.
final class ClientLinks {
    enum Input { case event(LinkEvent), frame([UInt8], LinkID) }

    private struct Link {
        let machine: Int
        let id: LinkID
        var isOpen: Bool = false
        var incoming: [UInt8] = []
        var outgoing: [UInt8] = []
    }

    static let requestTimeoutMs: Int64 = 3000

    /// The owner resets it when it wakes all machines.
    var wakeAt: Instant
    private let host: HostID
    private let network: SimulatedNetwork
    private var links: [SocketID: Link] = [:]

    init(of host: HostID, in cluster: Cluster) {
        (self.host, network, wakeAt) = (host, cluster.network, cluster.world.now)
    }

    static func settings(for cluster: Cluster) -> Client.Cluster.Settings {
        var settings = Client.Cluster.Settings(
            bootstrap: cluster.brokerNodes.shuffled(using: &cluster.world.workload).map {
                Client.Endpoint(
                    host: cluster.network.addresses.address(ofBroker: $0.number),
                    port: Int32(SimulatedBroker.kafkaPort))
            })
        settings.requestTimeoutMs = requestTimeoutMs
        if cluster.kafkaUser != nil {
            settings.sasl = SASLLogin(
                .plain, user: SimulatedUser.admin.rawValue, password: SimulatedUser.admin.password)
        }
        return settings
    }

    var all: [(machine: Int, id: LinkID)] { links.sorted { $0.key < $1.key }.map { ($1.machine, $1.id) } }

    func closeAll() { for socket in exchange(&links, with: [:]).keys.sorted() { network.close(socket) } }

    func perform(_ effects: [LinkEffect], of machine: Int) {
        func socket(of id: LinkID) -> SocketID? { links.first { $1.machine == machine && $1.id == id }?.key }
        for effect in effects {
            switch effect {
            case .connect(let id, let address, let port):
                let target = network.addresses.host(at: address) ?? HostID(999)
                links[network.dial(from: host, to: target, port: UInt16(port))] = Link(
                    machine: machine, id: id)
            case .send(let id, let bytes):
                guard let socket = socket(of: id) else { continue }
                links[socket]?.outgoing += bytes
                flush(socket)
            case .close(let id):
                guard let socket = socket(of: id) else { continue }
                links[socket] = nil
                network.close(socket)
            case .wake(let time): wakeAt = min(wakeAt, time)
            }
        }
    }

    func handle(_ notice: NetworkNotice, deliver: (Int, Input) -> Void) {
        switch notice {
        case .connected(let socket):
            guard let link = links[socket] else { return }
            links[socket]?.isOpen = true
            deliver(link.machine, .event(.opened(link.id)))
            flush(socket)
        case .connectFailed(let socket, let reason), .closed(let socket, let reason):
            read(socket, deliver)
            guard let link = links.removeValue(forKey: socket) else { return }
            network.close(socket)
            deliver(link.machine, .event(.closed(link.id, reason: reason)))
        case .readable(let socket): read(socket, deliver)
        case .writable(let socket): flush(socket)
        case .accepted: break
        }
    }

    private func read(_ socket: SocketID, _ deliver: (Int, Input) -> Void) {
        links[socket]?.incoming += network.read(socket)
        while let link = links[socket], let length = KafkaFrame.length(link.incoming) {
            let frame = Array(link.incoming[4..<4 + length])
            links[socket]?.incoming.removeFirst(4 + length)
            deliver(link.machine, .frame(frame, link.id))
        }
    }

    private func flush(_ socket: SocketID) {
        guard let link = links[socket], link.isOpen, !link.outgoing.isEmpty else { return }
        links[socket]?.outgoing.removeFirst(network.send(socket, link.outgoing))
    }
}

extension ClientMachine {
    mutating func accept(_ input: ClientLinks.Input, at now: Instant) -> [LinkEffect] {
        switch input {
        case .event(let event): step(event, at: now)
        case .frame(let frame, let link): receive(frame.span.bytes, on: link, at: now)
        }
    }
}
