import ArgumentParser
import Assembly
import CLinux
import ClientRuntime
import CommandSupport
import Configuration
import Glibc
import Host
import Logging
import Server

/// `needletail dev --brokers N`: N brokers on this machine, each a process of its own with a configuration file that is
/// written for it.
///
/// The directory holds `broker-1.properties` and, in `1`, the first one's data, and so on. The files are written anew at each
/// start, so that `--port` and `--override` may change; only the ports that the voters know each other by stay.
struct DevCluster {
    let directory: String
    let count: Int
    let port: UInt16
    let httpPort: UInt16?
    let zookeeperPort: UInt16?
    let registryPort: UInt16?
    let overrides: [String]
    let isSecure: Bool

    /// Properties that differ from broker to broker.
    static let chosenNames: Set<String> = [
        "node.id", "broker.id", "cluster.id", "listeners", "advertised.listeners",
        "controller.listener.names",
        "controller.quorum.voters", "controller.quorum.bootstrap.servers", "process.roles", "http.listener",
        "schema.registry.listener",
        "zookeeper.listeners", "log.dir", "log.dirs",
    ]

    /// - Returns: nil when the directory holds no cluster of ours.
    static func count(in directory: String) -> Int? {
        let found = (1...9).filter { access(file($0, in: directory), F_OK) == 0 }
        return found.max()
    }

    private static func file(_ id: Int, in directory: String) -> String {
        "\(directory)/broker-\(id).properties"
    }
    private func file(_ id: Int) -> String { Self.file(id, in: directory) }
    private var ids: ClosedRange<Int> { 1...count }

    /// Prepares the directory, starts the brokers, and returns when all have ended.
    func run(restarts: Bool, upgradesData: Bool, _ application: DevApplication?, _ logging: LoggingOptions) throws {
        let signals = StopSignals()
        nt_ignore_sigpipe()  // Whoever read the ready lines may be gone; the brokers go on.
        var instructions = try prepare()
        var (ready, application, hasFailed): (Set<Int>, DevApplication?, Bool) = ([], application, false)
        // A test may start at the first ready line, so all wait for the application.
        var held: [String] = []
        let supervisor = Supervisor(
            path: Self.program,
            programs: ids.map { id in
                Supervisor.Program(
                    name: "broker \(id)",
                    arguments: ["start", file(id), "--log-level", logging.logLevel.rawValue, "--log-format", logging.format.rawValue]
                        + (upgradesData ? ["--upgrade-data"] : []))
            },
            restarts: restarts, isReadyLine: { $0.hasPrefix(Self.readyPrefix) },
            report: { event in
                switch event {
                case .output(let line, let index):
                    if line.hasPrefix(Self.readyPrefix) { ready.insert(index) }
                    held.append(line)
                    let properties: String? = isSecure ? "\(directory)/security/client.properties" : nil
                    if ready.count == count, application.take()?.apply(after: line, properties: properties) == false {
                        hasFailed = true
                        kill(getpid(), SIGTERM)
                    }
                    guard application == nil, !hasFailed else { return }
                    for line in exchange(&held, with: []) { writeLine(TerminalLine(relaying: line), to: STDOUT_FILENO) }
                    guard ready.count == count else { return }
                    for line in instructions { writeLine(line, to: STDOUT_FILENO) }
                    instructions = []
                case .errors(let line, let index): writeLogLine(TerminalLine(relaying: logging.format.relayed(line, fromBroker: index + 1)))
                case .note(let line) where logging.format == .json:
                    writeLogLine(TerminalLine(relaying: logging.format.line(.warning, line)))
                case .note(let line): writeLine("needletail: \(line)", to: STDERR_FILENO)
                }
            })
        let code = supervisor.run(stops: signals.descriptor) { signals.take() }
        if code != 0 || hasFailed { throw ExitCode(hasFailed ? 1 : code) }
    }

    private static let readyPrefix = "needletail ready "

    /// By its name, so that `ps` shows it; by its descriptor where another has taken its place.
    private static var program: String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
        let count = readlink("/proc/self/exe", &buffer, Int(PATH_MAX))
        let path = String(decoding: buffer.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        return access(path, X_OK) == 0 ? path : "/proc/self/exe"
    }

    // MARK: - The files

    /// - Returns: the instructions for connecting to a secured cluster.
    private func prepare() throws -> [TerminalLine] {
        if access("\(directory)/meta.properties", F_OK) == 0 {
            throw failure("\(directory) holds the data of a single broker; choose another directory with --data")
        }
        if let found = Self.count(in: directory), found != count {
            throw failure(
                "\(directory) holds a cluster of \(found) broker\(found == 1 ? "" : "s"); start it with --brokers \(found), or choose another directory with --data"
            )
        }
        guard mkdir(directory, 0o755) == 0 || errno == EEXIST else {
            throw failure("\(directory): \(String(cString: strerror(errno)))")
        }
        let ports = try Ports(self)
        let security = isSecure ? try DevSecurity(in: directory) : nil
        let properties = ids.map { self.properties(of: $0, ports, security) }
        // What the voters are to know each other by stands in the files before they are told. Files that are there are written
        // anew only when the directories are ours: the cluster may be running.
        for (id, properties) in zip(ids, properties) where access(file(id), F_OK) != 0 {
            try write(properties, to: file(id))
        }
        do throws(SettingsProblems) {
            try format(properties, security)
        } catch {
            for problem in error.problems { writeLine("needletail: \(problem)", to: STDERR_FILENO) }
            throw ExitCode.failure
        }
        for (id, properties) in zip(ids, properties) { try write(properties, to: file(id)) }
        guard let security else { return [] }
        let clients = DevClients(
            security: security, bootstrap: ports.clients.map(Self.address).joined(separator: ","),
            zookeeper: Self.address(ports.zookeeper[0]), http: Self.address(ports.http[0]))
        try clients.writeProperties()
        return clients.instructions
    }

    private func format(_ properties: [Properties], _ security: DevSecurity?) throws(SettingsProblems) {
        var format = StorageFormat()
        format.ignoresFormatted = true
        security?.addUsers(to: &format)
        var generator = SystemRandomNumberGenerator()
        let members = try zip(ids, properties).map { id, properties throws(SettingsProblems) in
            StorageFormat.Member(file: file(id), settings: try BrokerSettings(properties))
        }
        _ = try format.run(members, using: &generator)
    }

    private static func address(_ port: UInt16) -> String { "127.0.0.1:\(port)" }

    private func properties(of id: Int, _ ports: Ports, _ security: DevSecurity?) -> Properties {
        var properties = Properties()
        let address = Self.address
        let place = id - 1
        let voters = ids.map { "\($0)@\(address(ports.controllers[$0 - 1]))" }.joined(separator: ",")
        for assignment in overrides { properties.override(assignment) }
        properties.setDefault("node.id", "\(id)")
        properties.setDefault(
            "listeners",
            "\(isSecure ? DevSecurity.listener : "PLAINTEXT")://\(address(ports.clients[place])),CONTROLLER://\(address(ports.controllers[place]))")
        properties.setDefault("controller.listener.names", "CONTROLLER")
        properties.setDefault("controller.quorum.voters", voters)
        properties.setDefault("http.listener", address(ports.http[place]))
        properties.setDefault("schema.registry.listener", address(ports.registry[place]))
        properties.setDefault("zookeeper.listeners", address(ports.zookeeper[place]))
        properties.setDefault("log.dirs", "\(directory)/\(id)")
        properties.setDefault(StorageProperties.allowVolatile.name, "true")
        properties.setDefault("group.initial.rebalance.delay.ms", "0")
        for (name, value) in security?.brokerProperties ?? [] { properties.setDefault(name, value) }
        return properties
    }

    private func write(_ properties: Properties, to path: String) throws {
        let text = "# Written by 'needletail dev --brokers \(count)\(isSecure ? " --secure" : "")' at each start.\n" + properties.text
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0, writeAll(descriptor, Array(text.utf8)) else {
            throw failure("\(path): \(String(cString: strerror(errno)))")
        }
        close(descriptor)
    }

    // MARK: - Ports

    /// A port of each kind for each broker.
    private struct Ports {
        let clients: [UInt16]
        let controllers: [UInt16]
        let http: [UInt16]
        let zookeeper: [UInt16]
        let registry: [UInt16]

        init(_ cluster: DevCluster) throws {
            var taken: Set<UInt16> = []
            let first = cluster.port
            for asked in [Int(first) + 100, Int(cluster.httpPort ?? 0), Int(cluster.zookeeperPort ?? 0), Int(cluster.registryPort ?? 0)] where asked + cluster.count > Int(UInt16.max) {
                throw failure("port \(asked) is too high to give each broker a consecutive port; choose a lower port")
            }
            let kept = cluster.ids.map { Self.controller(of: cluster.file($0)) }
            taken.formUnion(kept.compactMap { $0 })
            // Those that the user asked for are not moved: a broker that finds its port in use says so.
            clients = try cluster.ids.map { id in
                first == 0 ? try Self.free(nil, &taken) : first + UInt16(id - 1)
            }
            taken.formUnion(clients)
            for asked in [cluster.httpPort, cluster.zookeeperPort, cluster.registryPort] {
                if let asked, asked > 0 { taken.formUnion(cluster.ids.map { asked + UInt16($0 - 1) }) }
            }
            func wish(_ base: UInt16, _ id: Int) -> UInt16? { first == 0 ? nil : base + UInt16(id - 1) }
            controllers = try cluster.ids.map { id in
                try kept[id - 1] ?? Self.free(wish(first + 100, id), &taken)
            }
            func own(_ asked: UInt16?, _ base: UInt16) throws -> [UInt16] {
                guard let asked, asked > 0 else { return try cluster.ids.map { try Self.free(wish(base, $0), &taken) } }
                return cluster.ids.map { asked + UInt16($0 - 1) }
            }
            http = try own(cluster.httpPort, 8080)
            zookeeper = try own(cluster.zookeeperPort, 2181)
            // The HTTP ports count up from 8080.
            registry = try own(cluster.registryPort, 8080 + UInt16(cluster.count))
        }

        /// The one that the other voters know a broker by since the cluster was formatted.
        private static func controller(of file: String) -> UInt16? {
            guard let text = readText(file),
                let listeners = Properties(parsing: text, source: file)["listeners"],
                let list = try? Listener.list(listeners)
            else { return nil }
            return list.first { $0.name == "CONTROLLER" }?.port
        }

        /// The port wished for, or else one that nobody listens on, below those that the system gives to outgoing connections.
        private static func free(_ wish: UInt16?, _ taken: inout Set<UInt16>) throws -> UInt16 {
            for attempt in 0..<1000 {
                let port = attempt == 0 && wish != nil ? wish! : UInt16.random(in: 20_000..<32_768)
                if taken.contains(port) { continue }
                let descriptor = nt_listen("127.0.0.1", port, 1)
                if descriptor < 0 { continue }
                close(descriptor)
                taken.insert(port)
                return port
            }
            throw failure("no free port was found between 20000 and 32767")
        }
    }
}
