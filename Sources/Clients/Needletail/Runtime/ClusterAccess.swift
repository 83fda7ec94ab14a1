import Authentication
import Client
import ClientSockets
import TLS
import Vocabulary

/// A validated `ClientConfiguration` for the Kafka port.
struct ClusterAccess: Sendable {
    private(set) var settings: Cluster.Settings
    let tls: TLSContext?

    /// Nothing else reveals added partitions.
    private static let metadataAgeMs: Int64 = 10_000

    /// - Parameter loginGraceMs: how long credentials that have worked may be refused. By default, the request timeout.
    init(_ configuration: ClientConfiguration, loginGraceMs: Int64? = nil) throws {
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
        case .refreshing(let refresher):
            refresher.start(configuration.logger)
            settings.sasl = SASLLogin { refresher.current }
        case .zooKeeper: throw NeedletailError(.invalidArgument, "digestMD5 is only for Coordination")
        case nil: break
        }
        // A password that has never worked is wrong, but a first token may only be late.
        settings.loginGraceMs = (
            settings.sasl?.mechanism == .oauthBearer ? settings.requestTimeoutMs / 3 : 0,
            loginGraceMs ?? settings.requestTimeoutMs
        )
        settings.failsOverEarly = true
        tls = try configuration.tls?.makeContext()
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
    convenience init(_ machine: Machine, tls: TLSContext?, wakeup: Wakeup) {
        self.init([machine], tls: tls, poller: POSIXPoller())
        _ = watch(wakeup.descriptor)
    }

    /// - Returns: whether the thread was woken.
    @discardableResult
    func turn(until limit: Instant, clearing wakeup: Wakeup) -> Bool {
        turn(until: limit)
        if !readable.isEmpty { wakeup.clear() }
        return !readable.isEmpty
    }
}

func randomID() -> String {
    var generator = SystemRandomNumberGenerator()
    return UUID128(using: &generator).description
}
