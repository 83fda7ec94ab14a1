import CLinux
import Glibc
import Platform

/// Whether something listens at an address. Connects, and sends nothing.
package enum EndpointProbe {
    case accepted
    /// At every address of the host.
    case refused
    /// The name does not resolve, or there was no response.
    case unknown
    /// Another program has the port.
    case other

    private static let connectMs: Int32 = 2000

    /// Blocks.
    /// - Parameter greeting: a listener that does not send these bytes first counts as `other`.
    package init(host: String, port: UInt16, greeting: [UInt8] = []) {
        guard case .success(let addresses) = ResolverPool.ask(host), !addresses.isEmpty else {
            self = .unknown
            return
        }
        self = .refused
        for address in addresses where self != .accepted {
            let result = Self.connect(to: address, port: port, greeting)
            if result != .refused { self = result }
        }
    }

    private static func connect(to address: String, port: UInt16, _ greeting: [UInt8]) -> EndpointProbe {
        let descriptor = nt_dial(address, port)
        guard descriptor >= 0 else { return errno == ECONNREFUSED ? .refused : .unknown }
        defer { close(descriptor) }
        var poller = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        guard poll(&poller, 1, connectMs) > 0 else { return .unknown }
        return switch nt_dial_result(descriptor) {
        case 0: greeting.isEmpty || receives(greeting, on: descriptor) ? .accepted : .other
        case ECONNREFUSED: .refused
        default: .unknown
        }
    }

    /// The greeting is short enough to arrive at once.
    private static func receives(_ greeting: [UInt8], on descriptor: Int32) -> Bool {
        var poller = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        var bytes = [UInt8](repeating: 0, count: greeting.count)
        return poll(&poller, 1, connectMs) > 0 && read(descriptor, &bytes, greeting.count) == greeting.count
            && bytes == greeting
    }
}
