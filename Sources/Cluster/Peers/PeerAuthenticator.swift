import Authentication
import BrokerRuntime
import Metadata
import Vocabulary

/// A step of SASL on the controller listener. The exchange comes before the hellos.
package enum PeerSASLMessage {
    case token(mechanism: String, [UInt8])
    case failure(String)

    func encode(to out: inout FieldWriter) {
        switch self {
        case .token(let mechanism, let bytes):
            out.put(true)
            out.put(mechanism)
            out.append(bytes)
        case .failure(let reason):
            out.put(false)
            out.put(reason)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        let isToken = try input.boolean()
        let text = try input.string()
        self = isToken ? .token(mechanism: text, Array(input.rest())) : .failure(text)
    }
}

/// Establishes that the other end of a quorum connection is a broker, and proves this broker's identity to it.
/// The dialing end relies on the certificate's host name, or on SCRAM's server signature.
struct PeerAuthenticator {
    enum State {
        case new
        case proving(SASLClient, SASLMechanism)
        case verifying(SASLServer, SASLMechanism)
        case authenticated(Principal)
        /// Hellos may follow.
        case admitted
    }

    enum Outcome {
        case send(PeerSASLMessage)
        /// This end has dialed, and may now send its hello.
        case proved
        /// A refusal with a response is in the audit log.
        case refused(String, response: PeerSASLMessage? = nil)
    }

    private let config: BrokerConfig
    private let turn: LoopTurn
    private var log: AuthenticationLog

    init(_ config: BrokerConfig, turn: LoopTurn) {
        self.config = config
        self.turn = turn
        log = AuthenticationLog(turn: turn)
    }

    var failureDelayMs: Int64 { config.security.failureDelayMs }

    /// While the listener allows plaintext, attempts alternate, since the peer may not be secured yet.
    func outbound(failures: Int) -> OutboundSecurity {
        OutboundSecurity(
            config.security, listener: config.security.controllerListener, prefersPlaintext: failures % 2 == 1
        )
    }

    func accepted(_ connection: BrokerConnection) {
        connection.awaitsAuthentication = config.security[connection.listener].securityProtocol.usesSASL
    }

    /// Begins on a connection that this broker has dialed.
    func begin(_ state: inout State, _ security: OutboundSecurity) -> Outcome {
        guard let login = security.login else {
            state = .admitted
            return .proved
        }
        var client = SASLClient(login, entropy: config.security.entropy)
        do throws(SASLFailure) {
            let first = try client.start()
            state = .proving(client, login.mechanism)
            return .send(.token(mechanism: login.mechanism.rawValue, first))
        } catch {
            return .refused("authentication failed: \(error.reason)")
        }
    }

    mutating func receive(
        _ message: PeerSASLMessage, _ state: inout State, on connection: BrokerConnection,
        credentials: some CredentialStore
    ) -> Outcome {
        switch (state, message) {
        case (.proving, .failure(let reason)): return .refused("the peer rejected this broker: \(reason)")
        case (.proving(var client, let mechanism), .token(_, let bytes)):
            do throws(SASLFailure) {
                let next = try client.step(bytes)
                state = next == nil ? .admitted : .proving(client, mechanism)
                return next.map { .send(.token(mechanism: mechanism.rawValue, $0)) } ?? .proved
            } catch {
                return .refused("authentication failed: \(error.reason)")
            }
        case (.new, .token(let name, _)):
            guard let settings = config.security[connection.listener].sasl,
                let mechanism = SASLMechanism(rawValue: name), settings.mechanisms.contains(mechanism)
            else {
                let reason = "the listener does not offer this SASL mechanism"
                log.failed(connection, reason: reason, mechanism: name)
                return .refused(reason, response: .failure(reason))
            }
            state = .verifying(
                SASLServer(mechanism, settings: settings, entropy: config.security.entropy), mechanism)
            return receive(message, &state, on: connection, credentials: credentials)
        case (.verifying(var server, let mechanism), .token(_, let bytes)):
            let failure: SASLFailure
            switch server.step(bytes, credentials: credentials, nowMs: turn.now.timestamp.milliseconds) {
            case .challenge(let challenge):
                state = .verifying(server, mechanism)
                return .send(.token(mechanism: mechanism.rawValue, challenge))
            case .authenticated(let user, let last):
                state = .authenticated(Principal(user.principal))
                return .send(.token(mechanism: mechanism.rawValue, last))
            case .failed(let cause): failure = cause
            }
            log.failed(connection, reason: failure.reason, mechanism: mechanism.rawValue, user: failure.user)
            return .refused(failure.reason, response: .failure(failure.clientMessage))
        default: return .refused("unexpected SASL message")
        }
    }

    /// Decides on a peer's hello.
    /// - Returns: the reason for a refusal, which is in the audit log.
    mutating func admit(_ state: inout State, on connection: BrokerConnection, image: ClusterImage) -> String?
    {
        let security = config.security[connection.listener]
        var principal = Principal.anonymous
        switch state {
        case .admitted: return nil
        case .authenticated(let authenticated): principal = authenticated
        case .proving, .verifying: return fail(connection, "the peer did not complete the SASL exchange")
        case .new:
            let isExempt = security.allowsPlaintext && connection.transport == .plaintext
            if isExempt { log.admittedAsPlaintext(connection) }
            if security.securityProtocol.usesSASL, !isExempt {
                return fail(connection, "the peer did not authenticate; this listener requires SASL")
            }
            if security.admitsOnlyNodes {
                principal = NodeAdmission.principal
            } else if case .tls(let subject?) = connection.transport {
                guard let mapped = security.principal(ofSubject: subject) else {
                    return fail(
                        connection, "no rule of ssl.principal.mapping.rules matches the subject \(subject)")
                }
                principal = mapped
            }
        }
        let origin = RequestOrigin(
            kind: .client, principal: principal, listener: connection.listener, address: connection.peer,
            connection: nil)
        guard config.isBroker(origin, in: image) else {
            let reason = "the principal lacks CLUSTER_ACTION on the cluster; \(principal.brokerRemedy)"
            log.denied(connection, principal, reason: reason)
            return reason
        }
        state = .admitted
        connection.awaitsAuthentication = false
        return nil
    }

    /// Checks that the peer is enrolled under the id in its hello.
    /// - Parameter mayBeNewer: than the image. Such a peer is how a stale node catches up.
    /// - Returns: the reason for a refusal.
    mutating func checkEnrollment(
        of id: BrokerID, on connection: BrokerConnection, isDialed: Bool, mayBeNewer: Bool,
        image: ClusterImage
    ) -> String? {
        guard config.security[config.security.controllerListener].admitsOnlyNodes else { return nil }
        let enrolled: BrokerID? = NodeAdmission.node(on: connection, in: image)
        if mayBeNewer, enrolled == nil { return nil }
        guard let enrolled else {
            // A node that is still catching up meets members that it does not know yet. That is no failed login.
            let reason: String = NodeAdmission.refusal(of: connection)
            return isDialed || !image.nodes.enrollment.isActive ? reason : fail(connection, reason)
        }
        return enrolled == id
            ? nil : fail(connection, "the peer has the certificate of node \(enrolled), but node.id \(id)")
    }

    private mutating func fail(_ connection: BrokerConnection, _ reason: String) -> String {
        log.failed(connection, reason: reason)
        return reason
    }
}
