import Authentication
public import Logging
import TLS

/// Where a cluster is, and how to authenticate.
public struct ClientConfiguration: Sendable {
    /// Comma-separated `host:port` addresses. For ``Coordination``, those of the ZooKeeper ports, and an optional `/chroot`.
    public var servers: String
    /// Names the client in the brokers' logs, metrics and quotas.
    public var clientID: String = "needletail-swift"
    /// The limit for one request, and for the retries after it has failed.
    public var requestTimeout: Duration = .seconds(30)
    /// Nil for unencrypted connections.
    public var tls: TLSOptions?
    /// Nil for a listener without SASL.
    public var sasl: SASLCredentials?
    /// Receives rebalances, outages and skipped records. It never gets record contents or secrets.
    public var logger: Logger = Logger(label: "needletail")
    /// Receives the counts of records, rebalances and tasks.
    public var metrics: (any ClientMetrics)?

    /// Creates a configuration without TLS or SASL.
    public init(servers: String) { self.servers = servers }
}

/// The certificates for TLS. The server's certificate and host name are always verified.
public struct TLSOptions: Sendable {
    /// A closure, so that printing a configuration shows no password.
    private let settings: @Sendable () -> TLSSettings

    /// - Parameters:
    ///   - caFile: the trusted authorities, as PEM. Nil uses those of the system.
    ///   - certificateFile: the client's certificate chain, as PEM, unless `keyFile` has it.
    ///   - keyFile: the client's key, as PEM, PKCS #12 or JKS.
    ///   - keyPassword: for an encrypted `keyFile`.
    public init(
        caFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil,
        keyPassword: String? = nil
    ) {
        var settings = TLSSettings()
        settings.trustStore = caFile.map { .file($0) }
        settings.certificateChain = certificateFile.map { .file($0) }
        settings.keyStore = (keyFile ?? certificateFile).map { .file($0) }
        (settings.keyStorePassword, settings.keyPassword) = (keyPassword, keyPassword)
        self.settings = { [settings] in settings }
    }

    func makeContext() throws -> TLSContext {
        do { return try TLSContext(settings(), role: .client) } catch {
            throw NeedletailError(.invalidArgument, error.message)
        }
    }
}

/// A SASL mechanism with its secret.
public struct SASLCredentials: Sendable {
    enum Login {
        case kafka(SASLLogin)
        case refreshing(TokenRefresher)
        case zooKeeper(user: String, password: String)
    }

    /// A closure, so that printing a configuration shows no password.
    let login: @Sendable () -> Login

    /// PLAIN, which needs TLS to keep the password secret.
    public static func plain(user: String, password: String) -> Self {
        Self { .kafka(SASLLogin(.plain, user: user, password: password)) }
    }

    /// SCRAM-SHA-256.
    public static func scramSHA256(user: String, password: String) -> Self {
        Self { .kafka(SASLLogin(.scramSHA256, user: user, password: password)) }
    }

    /// SCRAM-SHA-512.
    public static func scramSHA512(user: String, password: String) -> Self {
        Self { .kafka(SASLLogin(.scramSHA512, user: user, password: password)) }
    }

    /// OAUTHBEARER. `token` returns the current token for each authentication, and must not block.
    public static func oauthBearer(token: @escaping @Sendable () -> String) -> Self {
        Self { .kafka(SASLLogin(bearerToken: token)) }
    }

    /// OAUTHBEARER with tokens that take time to fetch. `provider` is called when the first client starts, at half of
    /// each token's lifetime, and again after it has thrown or has taken 30 seconds.
    public static func refreshingOAuthBearer(_ provider: @escaping @Sendable () async throws -> BearerToken)
        -> Self
    {
        let refresher = TokenRefresher(provider)
        return Self { .refreshing(refresher) }
    }

    /// DIGEST-MD5, the only mechanism of ``Coordination``.
    public static func digestMD5(user: String, password: String) -> Self {
        Self { .zooKeeper(user: user, password: password) }
    }
}
