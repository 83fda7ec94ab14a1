import Authentication
import BrokerRuntime
import Configuration
import CoreProperties
import HTTPServing
import Host
import Metadata
import Partitions
import Vocabulary

/// Decides who may use which of the HTTP port's operator routes.
///
/// A request without credentials has no permission, even if `User:ANONYMOUS` has: that principal is often a super
/// user only for the sake of a plaintext controller listener.
final class HTTPAccess: Sendable {
    enum Decision {
        /// - Parameter principal: nil if the route needs none.
        case allowed(Principal?)
        case refused(HTTPServer.Answer)
    }

    private let broker: Broker
    private let authenticator: HTTPAuthenticator
    private let policy: ClientListenerPolicy
    private let audit: HTTPAudit
    private let hasPublicMetrics: Bool

    init(
        _ broker: Broker, _ authenticator: HTTPAuthenticator, _ policy: ClientListenerPolicy,
        _ audit: HTTPAudit
    ) {
        (self.broker, self.authenticator, self.policy, self.audit) = (broker, authenticator, policy, audit)
        hasPublicMetrics = broker.config[NetworkProperties.httpMetricsAllowAnonymous]
    }

    /// Routes are protected unless they are listed here.
    func decide(_ request: HTTPServer.Request) -> Decision {
        if request.isPost { return policy.identifiesClients ? require(.alter, for: request) : .allowed(nil) }
        let isPublic =
            ["/health", "/ready"].contains(request.path) || request.path == "/metrics" && hasPublicMetrics
        return isPublic || broker.config.authorizer == nil ? .allowed(nil) : require(.describe, for: request)
    }

    /// Whether a public route may include details of the cluster. Leaving them out is not a denial.
    func mayDescribe(_ request: HTTPServer.Request) -> Bool {
        guard broker.config.authorizer != nil else { return true }
        let image = currentImage
        switch authenticate(request, image: image) {
        case .authenticated(let principal): return allows(.describe, principal, request, image)
        case .failed(let failure, let scheme): audit.logFailure(failure, scheme: scheme, request)
        case .anonymous, .throttled: break
        }
        return false
    }

    func logChange(_ request: HTTPServer.Request, by principal: Principal?, status: Int) {
        let message = status == 200 ? "Applied an admin change." : "An admin change failed."
        let fields: [(key: String, value: String)] = [("query", request.query), ("status", "\(status)")]
        audit.log(.change, message, principal, request, fields, isLimited: status != 200)
    }

    private var currentImage: ClusterImage {
        broker.startupSecurity.image(insteadOf: broker.topology.current().image)
    }

    private func authenticate(_ request: HTTPServer.Request, image: ClusterImage) -> HTTPAuthenticator.Outcome
    {
        if request.authorization != nil, request.certificateSubject == nil, policy.requiresCertificateWithSASL
        {
            let reason = "Every SASL listener also requires a client certificate, and so does the HTTP port."
            return .failed(SASLFailure(reason: reason), scheme: "none")
        }
        return authenticator.authenticate(request, image: image)
    }

    private func require(_ operation: Access.Operation, for request: HTTPServer.Request) -> Decision {
        let image = currentImage
        let remedy = "Send a user and password (Basic), an OAuth token (Bearer) or a client certificate."
        switch authenticate(request, image: image) {
        case .anonymous:
            audit.logFailure(SASLFailure(reason: "The request has no credentials."), scheme: "none", request)
            return unauthorized("Authentication is required. \(remedy)")
        case .failed(let failure, let scheme):
            audit.logFailure(failure, scheme: scheme, request)
            return unauthorized("Authentication failed; the broker's log has the reason. \(remedy)")
        case .throttled:
            audit.logFailure(SASLFailure(reason: "Too many password checks."), scheme: "Basic", request)
            var answer = HTTPServer.Answer.text(429, "Too many password checks. Retry in a second.")
            answer.headers = [("retry-after", "1")]
            return .refused(answer)
        case .authenticated(let principal):
            if allows(operation, principal, request, image) { return .allowed(principal) }
            let name = operation.acl.name
            audit.log(
                .denial, "Denied an access.", principal, request,
                [("operation", name), ("resource.type", ACLResourceType.cluster.name)])
            return .refused(.text(403, "\(principal.name) needs an ACL that allows \(name) on the cluster."))
        }
    }

    private func allows(
        _ operation: Access.Operation, _ principal: Principal, _ request: HTTPServer.Request,
        _ image: ClusterImage
    ) -> Bool {
        guard let authorizer = broker.config.authorizer else { return true }
        // Until the metadata is loaded, the absence of an ACL means nothing.
        if image.brokersByID.isEmpty { return authorizer.isSuperUser(principal) }
        let origin = RequestOrigin(
            kind: .client, principal: principal, listener: HTTPAuthenticator.listenerName,
            address: request.peer,
            connection: nil)
        return authorizer.allows(Access(operation, .cluster), for: origin, acls: image.acls)
    }

    private func unauthorized(_ message: String) -> Decision {
        var answer = HTTPServer.Answer.text(401, message)
        answer.headers = authenticator.challenges.map { ("www-authenticate", $0) }
        return .refused(answer)
    }
}
