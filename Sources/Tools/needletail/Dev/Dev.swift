import ArgumentParser
import Assembly
import CommandSupport
import Configuration
import Server

/// `needletail dev`: a broker, or a cluster of some, to play and develop with, with nothing to configure.
struct Dev: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Start a local development broker or cluster without configuration.",
        discussion: """
            Listens on 127.0.0.1 only and keeps its data across restarts. Each broker prints one line to \
            standard output when it is ready. Logs go to standard error. Press Control-C to stop.

            With --brokers N, starts N processes that form a quorum. Client ports count up from --port, and \
            controller ports from --port plus 100. The data directory holds each broker's configuration file \
            and data. A broker that exits is reported, and is restarted only with --restart.

            With --secure, every listener uses TLS, clients need SCRAM credentials, and ACLs apply. The first \
            start creates a CA, the super user 'admin' and client properties in the data directory. Each start \
            prints how to connect.

            Examples:
              needletail dev
              needletail dev --data /tmp/play --port 0
              needletail dev --brokers 3
              needletail dev --secure
              needletail dev --tiered
              needletail dev --apply shop.yaml
            """)

    @Option(
        name: .long,
        help:
            "Data directory, created if missing. (default: needletail-data, followed by -N for N brokers, and by -secure)",
        completion: .directory)
    var data: String?

    @Option(
        name: .long,
        help: "Port for Kafka clients. 0 picks free ports, also for the other services.")
    var port: UInt16 = 9092

    @Option(name: .long, help: "Port for the web console, the HTTP API, metrics and health checks. (default: 8080)")
    var httpPort: UInt16?

    @Option(name: .long, help: "Port for ZooKeeper clients. (default: 2181)")
    var zookeeperPort: UInt16?

    @Option(name: .long, help: "Port for the schema registry. (default: 8081; with N brokers, from 8080+N)")
    var registryPort: UInt16?

    @Option(name: .long, help: "Number of broker processes, from 1 to 9.")
    var brokers = 1

    @Flag(name: .long, help: "Enable TLS, SASL and ACLs, with generated credentials.")
    var secure = false

    @Flag(name: .long, help: "Enable tiered storage, with the directory DATA-bucket as the object store and short intervals.")
    var tiered = false

    @Flag(name: .long, help: "Restart a broker that exits. Requires --brokers 2 or more.")
    var restart = false

    @Flag(name: .long, help: "Migrate the data of several brokers from below metadata.version 22. There is no rollback.")
    var upgradeData = false

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Set a property on all brokers. May be repeated.",
            valueName: "name=value"))
    var override: [String] = []

    @Option(
        help: ArgumentHelp("Apply this file before the ready line. Its users and ACLs apply only with --secure.", valueName: "file"),
        completion: .file())
    var apply: String?

    @OptionGroup var logging: LoggingOptions

    func validate() throws {
        guard (1...9).contains(brokers) else { throw ValidationError("--brokers must be between 1 and 9.") }
        if restart, brokers == 1 { throw ValidationError("--restart requires --brokers 2 or more.") }
        guard brokers > 1 || secure else { return }
        for assignment in override {
            let name = assignment.prefix { $0 != "=" }
            if DevCluster.chosenNames.contains(String(name)) {
                throw ValidationError("'\(name)' is set automatically with \(secure ? "--secure" : "--brokers"). Remove the override.")
            }
        }
    }

    func run() throws {
        let directory = data ?? (brokers == 1 ? "needletail-data" : "needletail-data-\(brokers)") + (secure ? "-secure" : "")
        let application: DevApplication? = try apply.map(DevApplication.init)
        try DevSecurity.check(directory, isSecure: secure)
        let override = try (tiered ? Self.tieringProperties(directory) : []) + override
        if brokers > 1 || secure {
            let cluster = DevCluster(
                directory: directory, count: brokers, port: port, httpPort: httpPort, zookeeperPort: zookeeperPort, registryPort: registryPort,
                overrides: override, isSecure: secure)
            return try cluster.run(restarts: restart, upgradesData: upgradeData, application, logging)
        }
        if let count = DevCluster.count(in: directory) {
            throw failure("\(directory) holds a cluster of \(count) brokers; start it with --brokers \(count)")
        }
        var properties = Properties()
        for assignment in override { properties.override(assignment) }
        properties.setDefault("node.id", "1")
        properties.setDefault("listeners", "PLAINTEXT://127.0.0.1:\(port)")
        properties.setDefault("http.listener", "127.0.0.1:\(httpPort ?? (port == 0 ? 0 : 8080))")
        properties.setDefault("zookeeper.listeners", "127.0.0.1:\(zookeeperPort ?? (port == 0 ? 0 : 2181))")
        properties.setDefault("schema.registry.listener", "127.0.0.1:\(registryPort ?? (port == 0 ? 0 : 8081))")
        properties.setDefault("log.dirs", directory)
        properties.setDefault(StorageProperties.allowVolatile.name, "true")
        // As in the configuration that Kafka comes with: nobody waits for more members to come.
        properties.setDefault("group.initial.rebalance.delay.ms", "0")
        runBroker(properties, logging, formats: true, upgradesData: upgradeData, mayMove: true, application: application)
    }

    /// The store is beside the data directory, so that it survives for a restore.
    private static func tieringProperties(_ directory: String) throws -> [String] {
        let path = try absolutePath(directory).split(separator: "/").filter { $0 != "." }.joined(separator: "/")
        return [
            "remote.log.storage.system.enable=true", "remote.storage.url=file:///\(path)-bucket", "remote.log.manager.task.interval.ms=1000",
            "remote.storage.upload.interval.ms=10000", "log.retention.check.interval.ms=1000",
        ]
    }
}
