import Admin
import ArgumentParser
import CVersion
import Client
import ClientRuntime
import CommandSupport
import Glibc
import Vocabulary

struct ClusterDiagnostics: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "diagnostics", abstract: "Write an archive of the cluster's state for a bug report.",
        discussion: """
            The archive has no secrets, records, schemas or znodes. It names hosts, topics, groups, clients and users. \
            A part that fails is noted in its report.txt, and does not fail the command. Brokers log to standard \
            error, so attach their logs separately.

            Examples:
              needletail cluster diagnostics
              needletail cluster diagnostics --output report.tar.gz --http broker1:8080 --http broker2:8080
            """)

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "The file to create. (default: needletail-diagnostics-TIME.tar.gz)", valueName: "file"),
        completion: .file())
    var output: String?
    @Option(
        help: ArgumentHelp(
            "Include the metrics of this HTTP listener. May be repeated.", valueName: "host:port"))
    var http: [String] = []
    @OptionGroup var connection: ConnectionOptions

    private typealias Part = (file: String, print: () throws -> Void)

    private static let commands: [(file: String, words: [String])] = [
        ("status.json", ["cluster", "status"]), ("versions.json", ["cluster", "upgrade"]),
        ("quorum.jsonl", ["cluster", "quorum"]),
        ("brokers.jsonl", ["cluster", "brokers", "--fenced", "--rates"]),
        ("groups.jsonl", ["group", "list"]), ("lag.jsonl", ["group", "lag"]),
        ("queues.jsonl", ["queue", "list"]),
        ("transactions.jsonl", ["transaction", "list"]), ("clients.jsonl", ["client", "list"]),
        ("quotas.jsonl", ["quota", "list"]), ("topics.jsonl", ["topic", "describe"]),
        ("rates.jsonl", ["topic", "list", "--rates"]),
    ]

    func validate() throws {
        // The archive names each address.
        if http.joined().contains(where: { "@?#".contains($0) }) {
            throw ValidationError("--http takes only host:port. Put credentials in --command-config.")
        }
        if let address = http.first(where: { !ProfilePort.http.accepts($0) }) {
            throw ValidationError("'\(address)' is not host:port.")
        }
    }

    mutating func run() throws {
        // In an outage, many parts wait for the whole timeout.
        if connection.requestTimeout == ConnectionOptions.defaultTimeoutMs {
            connection.requestTimeout = 5000
        }
        let unixTime: Int = time(nil)
        let path = output ?? "needletail-diagnostics-\(unixTime).tar.gz"
        if OutputFile(path, text: "").exists {
            throw Failure.failed("\(path) exists; choose another file with --output")
        }
        var archive = TarArchive(unixTime: unixTime)
        var report =
            "needletail \(String(cString: nt_release_number())) (commit \(String(cString: nt_build_commit())))\n"
        report += utcText(milliseconds: Int64(unixTime) * 1000) + "\n"
        for part in try parts() {
            let (content, errors) = try capture(part, beside: path)
            archive.add("diagnostics/" + part.file, content)
            if errors.isEmpty { continue }
            report += "\n\(part.file):\n" + String(decoding: errors, as: UTF8.self)
            complain("warning: \(part.file) may be incomplete; see report.txt in the archive")
        }
        archive.add("diagnostics/report.txt", Array(report.utf8))
        try Failure.reporting {
            try OutputFile(path, bytes: archive.gzipped, isSecret: true).write(replacing: false)
        }
        print("wrote \(path)")
    }

    private func parts() throws -> [Part] {
        let session = try AdminSession(connection)
        let internals: [String] = try session.refresh(topics: nil).sortedTopics.filter(\.topic.isInternal)
            .map(\.name)
        var commands = Self.commands
        if !internals.isEmpty {
            commands.append(("internal-topics.jsonl", ["topic", "describe"] + internals))
        }
        var parts: [Part] = []
        for id in session.runningBrokers {
            let details = BrokerDetails(id: id, session: session)
            parts.append(("broker-\(id)/config.jsonl", details.printConfigs))
            parts.append(("broker-\(id)/log-dirs.jsonl", details.printLogDirectories))
            parts.append(("broker-\(id)/traffic.jsonl", details.printTraffic))
        }
        for (file, words) in commands { parts.append((file, { try runCommand(words) })) }
        for (index, address) in http.enumerated() {
            parts.append(("metrics-\(index + 1).txt", { try printMetrics(of: address) }))
        }
        return parts
    }

    /// In this process, because `--command-config` may be a pipe that can be read only once.
    private func runCommand(_ words: [String]) throws {
        let overrides: [String] = connection.config.overrides.flatMap { ["-X", $0] }
        let options: [String] = ["--json", "--request-timeout", "\(connection.requestTimeout)"]
        var command = try Needletail.parseAsRoot(words + options + connection.arguments + overrides)
        try command.run()
    }

    private func printMetrics(of address: String) throws {
        print("# \(address)")
        Swift.print(
            try HTTPOptions.send(
                "GET", "/metrics", to: address, connection.config, timeoutMs: connection.requestTimeout))
    }

    private func capture(_ part: Part, beside path: String) throws -> (content: [UInt8], errors: [UInt8]) {
        let captures = try [STDOUT_FILENO, STDERR_FILENO].map { try OutputCapture($0, beside: path) }
        var code: ExitCode?
        do { try part.print() } catch {
            code = error as? ExitCode ?? reportAdminError(error) ?? Failure.failed("\(error)")
        }
        let (content, errors) = (captures[0].end(), captures[1].end())
        if let code, code.rawValue == 130 { throw code }
        guard let content, let errors else {
            throw Failure.failed("cannot write \(path); check the free space")
        }
        return (content, errors)
    }
}
