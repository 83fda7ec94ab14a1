import ArgumentParser
import Client
import ClientRuntime
import Glibc

/// Where the cluster is, for every command that talks to one.
struct ConnectionOptions: ParsableArguments {
    @Option(
        name: [.customShort("b"), .long],
        help: ArgumentHelp("Comma-separated bootstrap brokers. NEEDLETAIL_BOOTSTRAP sets the default.", valueName: "host:port"))
    var bootstrap = getenv("NEEDLETAIL_BOOTSTRAP").map { String(cString: $0) } ?? "127.0.0.1:9092"

    @Option(help: ArgumentHelp("Timeout for each request.", valueName: "ms"))
    var requestTimeout: Int64 = ConnectionOptions.defaultTimeoutMs

    static let defaultTimeoutMs: Int64 = 30_000

    func validate() throws {
        if Endpoint.list(bootstrap) == nil {
            throw ValidationError("'\(bootstrap)' is not host:port or a comma-separated list of them.")
        }
        if requestTimeout < 1 { throw ValidationError("--request-timeout must be at least 1.") }
    }

    func settings(clientID: String) -> Cluster.Settings {
        var settings = Cluster.Settings(bootstrap: Endpoint.list(bootstrap) ?? [])
        settings.clientID = clientID
        settings.requestTimeoutMs = requestTimeout
        settings.connectTimeoutMs = min(10_000, requestTimeout)
        prefetchAddresses(of: settings.bootstrap)
        return settings
    }
}
