import CLinux
import Glibc
package import Host

extension OpenListener {
    /// Binds and listens. An empty host is every address; a name is resolved.
    /// - Parameter property: the one that asks for it, for messages.
    package static func open(
        _ listener: Listener, backlog: Int32, property: String = "listeners"
    ) throws(SettingsProblem) -> OpenListener {
        func problem(_ what: String) -> SettingsProblem {
            SettingsProblem(place: property, message: "cannot listen on \(listener): \(what)")
        }
        var address = listener.host.isEmpty ? "0.0.0.0" : listener.host
        if !address.contains(":"), !address.utf8.allSatisfy({ $0 == 46 || (48...57).contains($0) }) {
            var found = [CChar](repeating: 0, count: 64)
            let code = nt_resolve(address, &found, found.count)
            if code != 0 { throw problem(String(cString: nt_resolve_error(code))) }
            address = String(decoding: found.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        }
        // An empty host is dual-stack, or IPv4 alone where IPv6 cannot be bound.
        var descriptor = listener.host.isEmpty ? nt_listen("::", listener.port, backlog) : -1
        if descriptor < 0 { descriptor = nt_listen(address, listener.port, backlog) }
        if descriptor < 0 {
            let hint =
                switch errno {
                case EADDRINUSE: "the port is in use; stop the other program or choose another port"
                case EADDRNOTAVAIL:
                    "no network interface has this address; use a local address or an empty host"
                case EAFNOSUPPORT: "IPv6 is disabled on this host; use an IPv4 address or an empty host"
                case EACCES where listener.port < 1024: "permission denied; choose a port above 1023"
                case let code: String(cString: strerror(code))
                }
            throw problem(hint)
        }
        return OpenListener(name: listener.name, descriptor: descriptor)
    }
}
