import Client
import ClientRuntime
import Logging
import TLS
import Vocabulary

/// A validated `ClientConfiguration` for the Kafka port.
struct ClusterAccess: Sendable {
    private(set) var settings: Cluster.Settings
    let tls: TLSContext?
    let logger: Logger

    /// Nothing else reveals added partitions.
    private static let metadataAgeMs: Int64 = 10_000

    init(_ configuration: ClientConfiguration) throws {
        guard let servers = Endpoint.list(configuration.servers.filter { $0 != " " }) else {
            throw NeedletailError(.invalidArgument, "servers must be a comma-separated list of host:port")
        }
        try require(name: configuration.clientID, of: "clientID")
        settings = Cluster.Settings(bootstrap: servers)
        (settings.clientID, settings.fallsBackToKnownBrokers, settings.metadataAgeMaxMs) = (
            configuration.clientID, true, Self.metadataAgeMs
        )
        settings.requestTimeoutMs = Int64(
            try configuration.requestTimeout.milliseconds(of: "requestTimeout", atLeast: 1000))
        settings.connectTimeoutMs = min(settings.connectTimeoutMs, settings.requestTimeoutMs)
        switch configuration.sasl?.login() {
        case .kafka(let login): settings.sasl = login
        case .zooKeeper: throw NeedletailError(.invalidArgument, "digestMD5 is only for Coordination")
        case nil: break
        }
        (tls, logger) = (try configuration.tls?.makeContext(), configuration.logger)
    }
}

extension Duration {
    func milliseconds(of name: String, atLeast least: Int32 = 1) throws -> Int32 {
        try require(
            self >= .milliseconds(least) && self <= .milliseconds(Int32.max),
            "\(name) must be from \(least) ms to 24 days")
        return Int32(self / .milliseconds(1))
    }
}

extension SocketDriver {
    convenience init(_ machine: Machine, tls: TLSContext?, wakeup: Wakeup?) {
        self.init([machine], tls: tls, handlesSignals: false)
        if let wakeup { _ = watch(wakeup.descriptor) }
    }

    /// - Returns: whether the thread was woken.
    @discardableResult
    func turn(until limit: Instant, clearing wakeup: Wakeup?) -> Bool {
        turn(until: limit)
        if !readable.isEmpty { wakeup?.clear() }
        return !readable.isEmpty
    }

    /// A failure of TLS or SASL, which retries do not cure.
    func takeRefusal(_ cluster: Cluster) -> NeedletailError? {
        (handshakeFailure.take() ?? cluster.authenticationFailure).map { NeedletailError(.accessDenied, $0) }
    }
}

/// Logs a problem that is retried without limit, once it has lasted a few seconds.
struct OutageLog {
    private static let graceMs: Int64 = 3000
    private static let repeatMs: Int64 = 60_000

    private let logger: Logger
    private let message: Logger.Message
    private var nextWarning: Instant?

    init(_ logger: Logger, _ message: Logger.Message) { (self.logger, self.message) = (logger, message) }

    mutating func update(_ problem: String?) {
        guard let problem else { return nextWarning = nil }
        let due = nextWarning ?? now().adding(milliseconds: Self.graceMs)
        guard now() >= due else { return nextWarning = due }
        nextWarning = now().adding(milliseconds: Self.repeatMs)
        logger.warning(message, metadata: ["reason": "\(Escape.terminal(problem))"])
    }
}

func randomID() -> String {
    var generator = SystemRandomNumberGenerator()
    return UUID128(using: &generator).description
}
