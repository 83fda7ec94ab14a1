import Glibc
import Host
import TLS

/// A blocking TLS client for tests, with the certificate of `CN=alice`.
final class TLSTestClient {
    /// One CA for all tests.
    private static let contexts: (server: TLSContext, client: TLSContext) = {
        let authority = try! CertificateAuthority(subject: "Test CA", days: 1)
        var settings = TLSSettings()
        settings.trustStore = .text(authority.certificatePEM)
        settings.clientAuthentication = .required
        settings.keyStore = .text(
            try! authority.issue(.server, subject: "broker", hosts: ["127.0.0.1"], days: 1).keyStorePEM)
        let server = try! TLSContext(settings, role: .server)
        settings.keyStore = .text(try! authority.issue(.client, subject: "alice", days: 1).keyStorePEM)
        return (server, try! TLSContext(settings, role: .client))
    }()

    struct Failure: Error { let outcome: TLSSession.Outcome }

    let socket: TestClient
    let session: TLSSession

    /// For the server that these clients connect to.
    static func listener() -> ListenerTLS {
        ListenerTLS(name: "PLAINTEXT", contexts: ListenerTLS.Contexts(server: contexts.server, client: nil))
    }

    init(port: UInt16, receiveBuffer: Int32? = nil, completesHandshake: Bool = true) throws {
        socket = try TestClient(port: port, receiveBuffer: receiveBuffer)
        session = TLSSession(
            context: Self.contexts.client, descriptor: socket.descriptor, peerHost: "127.0.0.1")
        if completesHandshake { _ = try complete { session.handshake() } }
    }

    func send(_ bytes: [UInt8]) throws {
        var sent = 0
        while sent < bytes.count {
            sent += try complete { bytes[sent...].withUnsafeBytes { session.write($0) } }
        }
    }

    func receive(_ count: Int) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var received = 0
        while received < count {
            received += try complete {
                bytes.withUnsafeMutableBytes {
                    session.read(into: UnsafeMutableRawBufferPointer(rebasing: $0[received...]))
                }
            }
        }
        return bytes
    }

    func isClosedByPeer() -> Bool {
        do {
            _ = try receive(1)
            return false
        } catch {
            return (error as? Failure)?.outcome == .closed
        }
    }

    /// Gives up after 20 seconds without progress, so that a failing test ends.
    private func complete(_ step: () -> TLSSession.Outcome) throws -> Int {
        while true {
            let outcome = step()
            if case .done(let count) = outcome { return count }
            var waiting = pollfd(
                fd: socket.descriptor, events: Int16(outcome == .wantsRead ? POLLIN : POLLOUT), revents: 0)
            guard outcome == .wantsRead || outcome == .wantsWrite, poll(&waiting, 1, 20_000) != 0 else {
                throw Failure(outcome: outcome)
            }
        }
    }
}
