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

    private static let connectMs: Int32 = 2000

    /// Blocks.
    package init(host: String, port: UInt16) {
        guard case .success(let addresses) = ResolverPool.ask(host), !addresses.isEmpty else {
            self = .unknown
            return
        }
        self = .refused
        for address in addresses where self != .accepted {
            let result = Self.connect(to: address, port: port)
            if result != .refused { self = result }
        }
    }

    private static func connect(to address: String, port: UInt16) -> EndpointProbe {
        let descriptor = nt_dial(address, port)
        guard descriptor >= 0 else { return errno == ECONNREFUSED ? .refused : .unknown }
        defer { close(descriptor) }
        var poller = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        guard poll(&poller, 1, connectMs) > 0 else { return .unknown }
        return switch nt_dial_result(descriptor) {
        case 0: .accepted
        case ECONNREFUSED: .refused
        default: .unknown
        }
    }
}
