package import Admin
import Client
import ClientRuntime
import CommandSupport
import Glibc
package import MirrorCopy
import TLS
package import Vocabulary

/// The network, clocks and terminal of a mirror command, which the simulator replaces.
package protocol MirrorHost: AnyObject {
    var wallTime: Timestamp { get }

    /// It has two clients. A turn of the target's also ends when the source's has events.
    /// - Returns: nil for the source of a command that needs only the target.
    func transport(to side: MirrorCopier.Side) -> (any AdminTransport)?
    /// Why the TLS handshake or the authentication has failed.
    func refusal(by side: MirrorCopier.Side) -> String?
    func randomNumber() -> UInt64
    func write(output line: String)
    func write(error line: String)
}

final class SocketMirrorHost: MirrorHost {
    private static let clientID: String = "needletail-mirror"

    private let drivers: [MirrorCopier.Side: AdminDriver]

    init(source: SourceOptions, target: ConnectionOptions) throws {
        func driver(_ settings: Cluster.Settings, _ tls: TLSContext?) -> AdminDriver {
            SocketDriver([AdminClient(settings), AdminClient(settings)], tls: tls)
        }
        let own = driver(try target.settings(clientID: Self.clientID), try target.config.load().kafkaTLS)
        var drivers: [MirrorCopier.Side: AdminDriver] = [.target: own]
        if let (settings, tls) = try source.connection(
            clientID: Self.clientID, timeoutMs: target.requestTimeout)
        {
            drivers[.source] = driver(settings, tls)
            own.wake(for: drivers[.source]!)
        }
        self.drivers = drivers
    }

    var wallTime: Timestamp { wallClock() }

    func transport(to side: MirrorCopier.Side) -> (any AdminTransport)? { drivers[side] }

    func refusal(by side: MirrorCopier.Side) -> String? {
        guard let driver = drivers[side], let refusal = driver.refusal(driver.machines[0].cluster) else {
            return nil
        }
        return side == .source ? refusal.replacing("--command-config", with: "--from-config") : refusal
    }

    func randomNumber() -> UInt64 { UInt64.random(in: 0 ... .max) }
    func write(output line: String) { writeLine(line, to: STDOUT_FILENO) }
    func write(error line: String) { complain(line) }
}
