import Authentication
package import Client
import ClientSockets
import Messages
import TLS
import Vocabulary
import Wire

/// Finds out which security protocol a listener expects. A broker closes a connection with the wrong one without
/// saying why, and the client would retry until its timeout. A probe sends no credentials.
package struct ListenerProbe {
    package let endpoint: Endpoint

    package init(endpoint: Endpoint) {
        self.endpoint = endpoint
    }

    private static let timeoutMs: Int64 = 2000

    /// - Returns: the mismatch and its remedy, or nil if the listener accepts this client's protocol or is not Kafka's.
    func kafkaMismatch(tls: TLSContext?, usesSASL: Bool) -> String? {
        if let mechanisms = saslMechanisms(tls: tls) {
            return mechanisms.isEmpty || usesSASL ? nil : advice("requires SASL", tls != nil, mechanisms)
        }
        if tls != nil { return saslMechanisms(tls: nil).map { advice("does not use TLS", false, $0) } }
        guard let context = Self.unverifiedContext, speaksTLS else { return nil }
        return advice("requires TLS", true, saslMechanisms(tls: context) ?? [])
    }

    /// Whether the listener completes a TLS handshake.
    package var speaksTLS: Bool {
        guard let context = Self.unverifiedContext else { return false }
        return (try? BlockingConnection(to: endpoint, tls: context, timeoutMs: Self.timeoutMs)) != nil
    }

    /// Whether the listener responds to a four-letter word, if only to refuse it.
    var speaksPlaintextZooKeeper: Bool {
        do {
            let connection = try BlockingConnection(to: endpoint, tls: nil, timeoutMs: Self.timeoutMs)
            try connection.send(Array("ruok".utf8))
            let response = try connection.receiveAll()
            return response.starts(with: "imok".utf8) || response.starts(with: "ruok".utf8)
        } catch {
            return false
        }
    }

    /// Only for probes, whose results are used for nothing but an error message.
    private static var unverifiedContext: TLSContext? {
        var settings = TLSSettings()
        settings.verifiesServer = false
        return try? TLSContext(settings, role: .client)
    }

    private func advice(_ finding: String, _ usesTLS: Bool, _ mechanisms: [String]) -> String {
        let transport = usesTLS ? "SSL" : "PLAINTEXT"
        if mechanisms.isEmpty {
            return "\(endpoint) \(finding); use --command-config with security.protocol=\(transport)"
        }
        return "\(endpoint) \(finding); use --command-config with security.protocol=SASL_\(transport) and "
            + "credentials for \(mechanisms.joined(separator: " or "))"
    }

    /// A SASL listener responds to an unknown mechanism with the list of its own (KIP-43).
    /// - Returns: no mechanisms for a listener without SASL, and nil if there is no Kafka response.
    private func saslMechanisms(tls: TLSContext?) -> [String]? {
        let request = SaslHandshakeRequest(mechanism: "PROBE")
        do {
            let connection = try BlockingConnection(to: endpoint, tls: tls, timeoutMs: Self.timeoutMs)
            try connection.send(
                encodeFrame(MessageCall(request), version: 1, correlationID: 0, clientID: "needletail"))
            let frame = try connection.receiveFrame()
            var at = 0
            guard try readInt32(frame.span.bytes, &at) == 0 else { return nil }
            let response = try SaslHandshakeResponse(frame.span.bytes, &at, version: 1)
            return ErrorCode.of(response.errorCode) == .unsupportedSaslMechanism ? response.mechanisms : []
        } catch {
            return nil
        }
    }
}

extension SocketDriver {
    /// Why retrying cannot help: TLS or SASL failed, or the listener expects another security protocol.
    package func refusal(_ cluster: Cluster) -> String? {
        if let handshakeFailure { return handshakeFailure }
        if let failure = cluster.authenticationFailure {
            let user = cluster.settings.sasl?.user ?? ""
            return
                "\(failure) (check --command-config\(user.isEmpty ? "" : ", which names the user '\(user)'"))"
        }
        guard let endpoint = closingServer else { return nil }
        closingServer = nil
        guard cluster.viewAge == 0 else { return nil }
        return ListenerProbe(endpoint: endpoint).kafkaMismatch(
            tls: tls, usesSASL: cluster.settings.sasl != nil)
    }

    /// - Throws: `ExitCode` after the refusal was printed.
    package func requireAccess(_ cluster: Cluster) throws {
        if let refusal = refusal(cluster) { throw Failure.failed(refusal) }
    }

    /// Like `requireAccess`, for a ZooKeeper client that has never been connected.
    func requireZooKeeperAccess() throws {
        if let handshakeFailure { throw Failure.failed(handshakeFailure) }
        guard let endpoint = closingServer else { return }
        closingServer = nil
        let property = ClientConfig.zookeeperTLSProperty
        if tls == nil, ListenerProbe(endpoint: endpoint).speaksTLS {
            throw Failure.failed("\(endpoint) requires TLS; use --command-config with \(property)=true")
        }
        if tls != nil, ListenerProbe(endpoint: endpoint).speaksPlaintextZooKeeper {
            throw Failure.failed("\(endpoint) does not use TLS; add \(property)=false to --command-config")
        }
    }
}
