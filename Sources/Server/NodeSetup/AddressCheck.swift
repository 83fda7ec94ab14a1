import CLinux
import Cryptography
import Glibc
import HTTPClients
import Host
import Platform
import Server
import Synchronization

/// Holds a node's ports before its first start, and greets each connection with a nonce.
final class AddressCheck: Sendable {
    let nonce: String = Text.hex(Entropy.system.bytes(16))
    private let isOver: Atomic<Bool> = Atomic(false)

    /// - Throws: if a port cannot be opened.
    static func holdingPorts<Value>(of settings: BrokerSettings, _ body: (_ nonce: String) throws -> Value)
        throws -> Value
    {
        var descriptors: [Int32] = []
        defer { for descriptor in descriptors { close(descriptor) } }
        for listener in settings.listeners + settings.controllerListeners
            + [settings.httpListener].compactMap({ $0 })
        {
            do { descriptors.append(try OpenListener.open(listener, backlog: 16).descriptor) } catch {
                throw SetupError("\(error.message) (see --port, --http-port and --listen)")
            }
        }
        let check = AddressCheck()
        let thread = HostThread("address-check") { [descriptors] in check.greet(on: descriptors) }
        defer {
            check.isOver.store(true, ordering: .relaxed)
            thread.join()
        }
        return try body(check.nonce)
    }

    private func greet(on descriptors: [Int32]) {
        var pollers: [pollfd] = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        while !isOver.load(ordering: .relaxed) {
            guard poll(&pollers, nfds_t(pollers.count), 20) > 0 else { continue }
            for poller in pollers where poller.revents != 0 {
                let connection: Int32 = accept(poller.fd, nil, nil)
                guard connection >= 0 else { continue }
                send(connection, nonce, nonce.utf8.count, Int32(MSG_NOSIGNAL | MSG_DONTWAIT))
                close(connection)
            }
        }
    }

    /// Blocks.
    /// - Parameter nonce: empty if any listener will do.
    /// - Returns: the cause and the remedy, or nil if the address was reached.
    static func problem(reaching address: Listener, nonce: [UInt8] = []) -> String? {
        if case .failure = ResolverPool.ask(address.host) {
            return "the name does not resolve; check the DNS, or use an IP address"
        }
        return switch EndpointProbe(host: address.host, port: address.port, greeting: nonce) {
        case .accepted: nil
        case .refused:
            "the connection was refused; check the firewall, and that the name leads to the right machine"
        case .unknown: "there was no response; check the firewall and the routes"
        case .other: "another machine or program responded; check the name"
        }
    }
}
