import Glibc
import TLS

/// A CA, and settings with certificates from it.
struct TestAuthority {
    let authority: CertificateAuthority

    init(_ subject: String = "Test CA") throws {
        authority = try CertificateAuthority(subject: subject, days: 30)
    }

    /// Trusts this CA, and has no certificate.
    var anonymous: TLSSettings {
        var settings = TLSSettings()
        settings.trustStore = .text(authority.certificatePEM)
        return settings
    }

    func settings(
        _ usage: CertificateAuthority.Usage, _ subject: String, notBeforeMs: Int64? = nil
    ) throws -> TLSSettings {
        let issued = try authority.issue(
            usage, subject: subject, hosts: ["broker.example", "*.wild.example", "127.0.0.1", "::1"], days: 1,
            notBeforeMs: notBeforeMs)
        var settings = anonymous
        settings.keyStore = .text(issued.keyStorePEM)
        return settings
    }
}

/// A client and a server on the two ends of a socket pair, driven by one thread.
final class SessionPair {
    let client: TLSSession
    let server: TLSSession
    let descriptors: [Int32]

    init(client: TLSSettings, server: TLSSettings, host: String? = "broker.example") throws {
        let contexts = (try TLSContext(client, role: .client), try TLSContext(server, role: .server))
        var pair: [Int32] = [-1, -1]
        precondition(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair) == 0)
        descriptors = pair
        self.client = TLSSession(context: contexts.0, descriptor: pair[0], peerHost: host)
        self.server = TLSSession(context: contexts.1, descriptor: pair[1], peerHost: nil)
    }

    deinit { for descriptor in descriptors { close(descriptor) } }

    /// - Returns: whether both sides completed it.
    @discardableResult
    func handshake() -> Bool {
        (0..<8).contains { _ in [client.handshake(), server.handshake()] == [.done(0), .done(0)] }
    }
}

extension TLSSession {
    func write(_ bytes: ArraySlice<UInt8>) -> Outcome { bytes.withUnsafeBytes { write($0) } }

    func read(atMost count: Int) -> (outcome: Outcome, bytes: [UInt8]) {
        var bytes = [UInt8](repeating: 0, count: count)
        let outcome = bytes.withUnsafeMutableBytes { read(into: $0) }
        guard case .done(let count) = outcome else { return (outcome, []) }
        return (outcome, Array(bytes[..<count]))
    }
}
