import Authentication
import Host
import Logging
import Loops
import Metadata
import Partitions
import Platform
import Synchronization
import Vocabulary

/// Decides who may use which route of the HTTP port, and writes its audit lines.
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
    private let logger: Logger
    private let authenticator: HTTPAuthenticator
    private let authenticatesChanges: Bool
    private let hasPublicMetrics: Bool
    private let limiter: Mutex<AuditLimiter> = Mutex(AuditLimiter())

    init(_ broker: Broker, clientListeners: [String], logger: Logger) {
        let config = broker.config
        func property(_ name: String) -> String? {
            config.properties[name].map { ConfigDefinition.trimmed($0).lowercased() }
        }
        self.broker = broker
        self.logger = logger
        authenticator = HTTPAuthenticator(config.security, clientListeners: clientListeners)
        hasPublicMetrics = property("http.metrics.allow.anonymous") == "true"
        authenticatesChanges =
            config.authorizer != nil
            || clientListeners.contains { name in
                let securityProtocol = config.security[name].securityProtocol
                let clientAuth =
                    property("listener.name.\(name.lowercased()).ssl.client.auth")
                    ?? property("ssl.client.auth")
                return securityProtocol.usesSASL
                    || securityProtocol.usesTLS && ["required", "requested"].contains(clientAuth)
            }
    }

    /// Routes are protected unless they are listed here.
    func decide(_ request: HTTPServer.Request) -> Decision {
        if request.isPost { return authenticatesChanges ? require(.alter, for: request) : .allowed(nil) }
        let isPublic =
            ["/health", "/ready"].contains(request.path) || request.path == "/metrics" && hasPublicMetrics
        return isPublic || broker.config.authorizer == nil ? .allowed(nil) : require(.describe, for: request)
    }

    /// Whether a public route may include details of the cluster. Leaving them out is not a denial.
    func mayDescribe(_ request: HTTPServer.Request) -> Bool {
        guard broker.config.authorizer != nil else { return true }
        let image = currentImage
        switch authenticator.authenticate(request, image: image) {
        case .authenticated(let principal): return allows(.describe, principal, request, image)
        case .failed(let failure, let scheme): logFailure(failure, scheme: scheme, request)
        case .anonymous, .throttled: break
        }
        return false
    }

    func logChange(_ request: HTTPServer.Request, by principal: Principal?, status: Int) {
        let message = status == 200 ? "Applied an admin change." : "An admin change failed."
        let fields: [(key: String, value: String)] = [("query", request.query), ("status", "\(status)")]
        log(.change, message, principal, request, fields, isLimited: status != 200)
    }

    private var currentImage: ClusterImage {
        broker.startupSecurity.image(insteadOf: broker.topology.current().image)
    }

    private func require(_ operation: Access.Operation, for request: HTTPServer.Request) -> Decision {
        let image = currentImage
        let remedy = "Send a user and password (Basic), an OAuth token (Bearer) or a client certificate."
        switch authenticator.authenticate(request, image: image) {
        case .anonymous:
            logFailure(SASLFailure(reason: "The request has no credentials."), scheme: "none", request)
            return unauthorized("Authentication is required. \(remedy)")
        case .failed(let failure, let scheme):
            logFailure(failure, scheme: scheme, request)
            return unauthorized("Authentication failed; the broker's log has the reason. \(remedy)")
        case .throttled:
            logFailure(SASLFailure(reason: "Too many password checks."), scheme: "Basic", request)
            var answer = HTTPServer.Answer.text(429, "Too many password checks. Retry in a second.")
            answer.headers = [("retry-after", "1")]
            return .refused(answer)
        case .authenticated(let principal):
            if allows(operation, principal, request, image) { return .allowed(principal) }
            let name = operation.acl.name
            log(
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

    private func logFailure(_ failure: SASLFailure, scheme: String, _ request: HTTPServer.Request) {
        var fields: [(key: String, value: String)] = [("reason", failure.reason), ("mechanism", scheme)]
        if let user = failure.user { fields.append(("user", user)) }
        log(.authenticationFailure, "Authentication failed.", nil, request, fields)
    }

    private func log(
        _ event: AuditEvent, _ message: String, _ principal: Principal?, _ request: HTTPServer.Request,
        _ fields: [(key: String, value: String)], isLimited: Bool = true
    ) {
        let line = event.line(
            message, principal: principal, address: request.peer, listener: HTTPAuthenticator.listenerName,
            [("request", "\(request.isPost ? "POST" : "GET") \(request.path)")] + fields)
        guard let line = isLimited ? limiter.withLock({ $0.admit(line, at: SystemClock.instant()) }) : line
        else { return }
        var metadata: Logger.Metadata = [:]
        for (key, value) in line.fields { metadata[key] = .string(value) }
        logger.log(level: event == .change ? .info : .warning, "\(line.message)", metadata: metadata)
    }
}
