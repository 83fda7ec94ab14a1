import CLinux
import Glibc
import Synchronization

/// Loopback ports for servers whose address must be known before they start.
enum TestPorts {
    /// Below the ephemeral range, which outgoing connections use, and above the ports of Tests/Interop.
    private static let unused = Mutex((UInt16(20_000)..<32_768).shuffled())

    /// Never returns a port twice: suites run in parallel, and a port is unbound while its server restarts.
    static func reserve() -> UInt16 {
        while let port = unused.withLock({ $0.popLast() }) {
            let descriptor = nt_listen("127.0.0.1", port, 1)
            if descriptor < 0 { continue }
            close(descriptor)
            return port
        }
        fatalError("No free port is left for the tests.")
    }
}
