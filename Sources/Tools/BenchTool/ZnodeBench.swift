import ArgumentParser
import BenchLoad
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues
import Vocabulary
import ZooKeeper

struct BenchZnode: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "znode", abstract: "Measure znode operations on any ZooKeeper-compatible service.",
        discussion: """
            Each client has its own session and its own znodes under --path, which are deleted afterwards. \
            Latency is measured per request. Apache ZooKeeper accepts only 60 connections per address unless \
            you raise maxClientCnxns.

            Examples:
              needletail bench znode create --clients 16 --duration 10s
              needletail bench znode get --clients 64 --in-flight 8 --broker-pid 4711
              needletail bench znode mix:0.9 --zookeeper zk1:2181,zk2:2181,zk3:2181 --json result.json
              needletail bench znode create --operations 100000 --size 100 --path /full --keep
            """)

    @Argument(help: "create, set, get, or mix:FRACTION (that fraction of gets, the rest sets).")
    var workload: ZnodeWorkload
    @OptionGroup(title: "Service") var service: ZnodeOptions
    @Option(help: "Number of clients, each with its own session.") var clients = 1
    @Option(help: "Maximum in-flight requests per client.") var inFlight = 1
    @Option(help: "Data size of each znode.") var size = ByteSize(100)
    @Option(help: "Znodes per client for set, get and mix.") var nodes = 100
    @Option(help: "Parent znode for the run. It must not exist.") var path =
        "/needletail-bench-\(getpid())"
    @Option(help: "How long to measure, such as 2m. (default: 10s without --operations)") var duration: TimeSpan?
    @Option(help: "Stop after this many operations in total.") var operations: Int?
    @Option(help: "How long to run before measuring.") var warmup = TimeSpan(milliseconds: 0)
    @Flag(help: "Keep the znodes after the run.") var keep = false
    @OptionGroup(title: "Report") var reporting: BenchReporting

    func validate() throws {
        if clients < 1 || inFlight < 1 || nodes < 1 {
            throw ValidationError("--clients, --in-flight and --nodes must be at least 1.")
        }
        if let operations, operations < 1 { throw ValidationError("--operations must be at least 1.") }
        try ZnodeText.check(path)
        if path == "/" { throw ValidationError("--path must not be the root.") }
    }

    func run() throws {
        var plan = ZnodePlan(workload: workload, root: path)
        var chance = SeededGenerator(seed: 1)
        plan.data = PayloadKind.random.fill(size.bytes, using: &chance)
        plan.inFlightMax = inFlight
        plan.nodes = nodes
        plan.keepsNodes = keep
        let session = try ZnodeSession(service)
        let made = try session.call(.create(CreateRequest(path: path)))
        session.close()
        guard case .created = made else { throw ZnodeText.unexpected(made, path) }
        let run = try ZnodeRun(self, plan)
        do { try run.execute() } catch {
            _ = deleteNodes()
            throw error
        }
        let isClean: Bool = keep || deleteNodes()
        try run.report(options: described)
        if !isClean { throw ExitCode.failure }
    }

    /// The clients delete their own; what is left is the root, and what they could not delete.
    ///
    /// - Returns: false after a failure, which has its line.
    private func deleteNodes() -> Bool {
        guard let session = try? ZnodeSession(service) else { return false }
        defer { session.close() }
        guard let (_, code) = try? ZnodeSubtree.delete(path, session) else { return false }
        if code != .ok { complain("error: \(path) could not be deleted: \(ZnodeText.explain(code))") }
        return code == .ok
    }

    private var described: Described {
        [
            ("zookeeper", .string((try? service.servers()) ?? "")), ("workload", .string(workload.description)),
            ("clients", .int(Int64(clients))), ("inFlight", .int(Int64(inFlight))),
            ("size", .int(Int64(size.bytes))), ("nodes", .int(Int64(nodes))), ("path", .string(path)),
            ("warmupSeconds", .number(Double(warmup.milliseconds) / 1000)),
        ]
    }
}
