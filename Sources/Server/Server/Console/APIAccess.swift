import Authentication
package import BrokerRuntime
import Configuration
import CoreProperties
package import HTTPServing
package import Metadata
import Partitions
import Platform
package import Vocabulary

/// Decides as whom a request to the HTTP API runs. The ACLs are applied later, to each Kafka request that it causes.
package final class APIAccess: Sendable {
    package struct Caller: Hashable, Sendable {
        /// Nil without credentials.
        package let principal: Principal?
        package let address: String
        package let needsLogin: Bool
        /// May see only what `/metrics` shows.
        package let isRestricted: Bool

        package func origin(broker: BrokerID? = nil) -> RequestOrigin {
            RequestOrigin(
                kind: .client, principal: principal ?? .anonymous, listener: HTTPAuthenticator.listenerName,
                address: address, connection: nil, intendedBroker: broker, proof: .http)
        }
    }

    package struct Refusal: Error {
        package let response: HTTPServer.Answer

        package init(response: HTTPServer.Answer) { self.response = response }
    }

    private let broker: Broker
    private let authenticator: HTTPAuthenticator
    private let policy: ClientListenerPolicy
    private let audit: HTTPAudit
    private let isOnLoopback: Bool
    private let allowsAnonymous: Bool

    init(
        _ broker: Broker, _ authenticator: HTTPAuthenticator, _ policy: ClientListenerPolicy,
        _ audit: HTTPAudit,
        isOnLoopback: Bool
    ) {
        (self.broker, self.authenticator, self.policy, self.audit) = (broker, authenticator, policy, audit)
        self.isOnLoopback = isOnLoopback
        allowsAnonymous = broker.config[NetworkProperties.httpAPIAllowAnonymous]
    }

    package var loginMethods: [String] {
        let acceptsCertificates = policy.authenticates(
            HTTPAuthenticator.listenerName, clientAuth: ["required", "requested"])
        return (authenticator.acceptsPasswords ? ["password"] : [])
            + (authenticator.acceptsTokens ? ["token"] : [])
            + (acceptsCertificates ? ["certificate"] : [])
    }

    /// - Throws: if the request has credentials, and they are wrong.
    package func identify(_ request: HTTPServer.Request) throws(Refusal) -> Caller {
        var request = request
        // Then the header is meant for a proxy.
        if !policy.identifiesClients { request.authorization = nil }
        if request.authorization != nil { try checkCertificate(of: request) }
        guard let principal = try principal(authenticator.authenticate(request, image: image), request) else {
            return anonymous(at: request.peer)
        }
        return Caller(principal: principal, address: request.peer, needsLogin: false, isRestricted: false)
    }

    /// Refuses a caller who must log in before the body is read.
    func refusal(ofHead head: HTTPServer.Request) -> HTTPServer.Answer? {
        do { return try identify(head).needsLogin ? demandLogin(head) : nil } catch { return error.response }
    }

    package func anonymous(at address: String) -> Caller {
        let isOptedIn = allowsAnonymous && !policy.refusesAnonymousClients
        return Caller(
            principal: nil, address: address, needsLogin: !isOptedIn && policy.identifiesClients,
            isRestricted: !isOptedIn && !policy.identifiesClients && !isOnLoopback)
    }

    /// The response to a caller who needs to log in.
    package func demandLogin(_ request: HTTPServer.Request) -> HTTPServer.Answer {
        audit.logFailure(SASLFailure(reason: "The request has no credentials."), scheme: "none", request)
        let remedy =
            loginMethods.isEmpty
            ? "This broker accepts none over HTTP: add a SASL listener, request client certificates on the HTTP listener, or set http.api.allow.anonymous=true."
            : "Send a user and password (Basic), a token (Bearer) or a client certificate."
        return unauthorized("AUTHENTICATION_REQUIRED", "Credentials are required. \(remedy)", request)
    }

    package func logIn(user: String, password: String, _ request: HTTPServer.Request) throws(Refusal) -> (
        token: String, expiresAt: Int64
    ) {
        try checkCertificate(of: request)
        let image = image
        _ = try principal(
            authenticator.check(user: user, password: password, from: request.peer, image: image), request)
        return (
            authenticator.beginSession(user: user, image: image),
            SystemClock.timestamp().milliseconds + HTTPSessions.lifetimeMs
        )
    }

    package func logOut(_ request: HTTPServer.Request) { authenticator.endSession(of: request) }

    /// For leaving out what the caller may not see. Not audited.
    package func allows(_ access: Access, _ origin: RequestOrigin, in image: ClusterImage) -> Bool {
        broker.config.authorizer?.allows(access, for: origin, acls: image.acls) ?? true
    }

    /// Whether the caller may read znodes that everybody on the ZooKeeper port may read.
    package func mayReadZnodes(_ caller: Caller) -> Bool {
        !policy.refusesAnonymousZooKeeperClients
            || caller.principal.flatMap { broker.config.authorizer?.isSuperUser($0) } == true
    }

    private var image: ClusterImage {
        broker.startupSecurity.image(insteadOf: broker.topology.current().image)
    }

    private func checkCertificate(of request: HTTPServer.Request) throws(Refusal) {
        guard request.certificateSubject == nil, policy.requiresCertificateWithSASL else { return }
        let reason = "Every SASL listener also requires a client certificate, and so does the API."
        audit.logFailure(SASLFailure(reason: reason), scheme: "none", request)
        throw Refusal(
            response: unauthorized(
                "CERTIFICATE_REQUIRED",
                "\(reason) Present one, and check listener.name.http.ssl.client.auth.", request))
    }

    private func principal(_ outcome: HTTPAuthenticator.Outcome, _ request: HTTPServer.Request)
        throws(Refusal) -> Principal?
    {
        switch outcome {
        case .anonymous: return nil
        case .authenticated(let principal): return principal
        case .failed(let failure, let scheme):
            audit.logFailure(failure, scheme: scheme, request)
            throw Refusal(
                response: unauthorized(
                    "AUTHENTICATION_FAILED",
                    "The credentials are wrong or have expired. The broker's log has the reason.", request))
        case .throttled:
            audit.logFailure(SASLFailure(reason: "Too many password checks."), scheme: "Basic", request)
            var response = HTTPServer.Answer.error(
                429, "TOO_MANY_LOGINS", "Too many password checks. Retry in a second.")
            response.headers.append(("retry-after", "1"))
            throw Refusal(response: response)
        }
    }

    /// A Basic challenge would make the browser open its own login dialog over the console.
    private func unauthorized(_ code: String, _ message: String, _ request: HTTPServer.Request)
        -> HTTPServer.Answer
    {
        var response = HTTPServer.Answer.error(401, code, message)
        let challenges =
            request.headers["x-requested-with"].isEmpty
            ? authenticator.challenges : [HTTPAuthenticator.bearerChallenge]
        response.headers += challenges.map { ("www-authenticate", $0) }
        return response
    }
}
