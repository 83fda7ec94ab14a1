import ArgumentParser
import BenchLoad
import CommandSupport

/// The command lines that a comparison runs, all checked before the first one starts.
struct ComparePlan {
    /// Options that would send both sides to one place, or take the result away from the comparison.
    private static let reserved: [(option: String, remedy: String)] = [
        ("--bootstrap", "--a and --b"), ("-b", "--a and --b"), ("--zookeeper", "--a and --b"),
        ("-z", "--a and --b"),
        ("--broker-pid", "--a-pid and --b-pid"), ("--json", "--json"),
        ("--command-config", "--command-config"), ("--bootstrap-server", "--a and --b"),
        ("--profile", "--profile"), ("--report", "--report"),
    ]

    private let scenario: BenchScenario
    private var requestTimeoutMs: Int64 = ConnectionOptions.defaultTimeoutMs
    /// The topics that every run deletes and creates again.
    private(set) var createdTopics: [String] = []

    init(_ scenario: BenchScenario, sides: [CompareSide]) throws {
        self.scenario = scenario
        guard
            ["produce", "consume", "end-to-end", "run", "capacity", "queue", "znode"].contains(
                scenario.command.first ?? "")
        else {
            throw ValidationError(
                "The workload must be produce, consume, end-to-end, run, capacity, queue or znode, not '\(scenario.command.first ?? "")'."
            )
        }
        for (option, remedy) in Self.reserved where scenario.sets(option) {
            throw ValidationError("The workload must not set \(option). Pass \(remedy) before the --.")
        }
        for option in ["--start-at", "--omb-result", "--dry-run"] where scenario.sets(option) {
            throw ValidationError("The workload must not set \(option), which applies to a single run.")
        }
        let hasNewTopics =
            ["run", "capacity"].contains(scenario.command[0]) && !scenario.sets("--topic")
            || scenario.sets("--temporary-topic")
        for side in sides {
            if !side.topicConfigs.isEmpty, !scenario.sets("--create-topic"), !hasNewTopics {
                throw ValidationError(
                    "--\(side.letter)-topic-config requires a workload with --create-topic or --temporary-topic."
                )
            }
            switch try parse(benchArguments(for: side)) {
            case let command as BenchProduce: try adopt(command.topics, command.connection)
            case let command as BenchEndToEnd: try adopt(command.topics, command.connection)
            case let command as BenchConsume:
                if command.topics.createTopic {
                    throw ValidationError(
                        "With --create-topic, consume would delete the records that it is to read.")
                }
            case let command as BenchQueue: try adopt(command.topics, command.connection)
            case let command as BenchCapacity:
                if !hasNewTopics { try adopt(command.topics, command.connection) }
            case is BenchZnode, is BenchRunCommand: break
            default:
                throw ValidationError(
                    "For the workload's options, run 'needletail bench \(scenario.command[0]) --help'.")
            }
        }
    }

    var isZnode: Bool { scenario.command.first == "znode" }

    func benchArguments(for side: CompareSide) -> [String] {
        var words = ["\(isZnode ? "--zookeeper" : "--bootstrap")=\(side.address)"]
        words += side.pids.map { "--broker-pid=\($0)" }
        words += side.topicConfigs.map { "--topic-config=\($0)" }
        words += Self.credentials(of: side)
        // The comparison has checked that they are new, or has --replace-topic.
        if !createdTopics.isEmpty { words.append("--yes") }
        return ["bench"] + scenario.overridden(by: words).arguments + side.overrides.flatMap { ["-X", $0] }
            + ["--json=-", "--no-progress"]
    }

    func topicListArguments(for side: CompareSide) -> [String] {
        [
            "topic", "list", "--internal", "--bootstrap=\(side.address)",
            "--request-timeout=\(requestTimeoutMs)",
        ]
            + Self.credentials(of: side) + side.overrides.flatMap { ["-X", $0] }
    }

    private static func credentials(of side: CompareSide) -> [String] {
        side.commandConfig.map { ["--command-config=\($0)"] } ?? side.profile.map { ["--profile=\($0)"] }
            ?? []
    }

    private func parse(_ arguments: [String]) throws -> any ParsableCommand {
        do { return try BenchCommand.parseAsRoot(Array(arguments.dropFirst())) } catch {
            throw ValidationError("Invalid workload or address: \(BenchCommand.message(for: error))")
        }
    }

    private mutating func adopt(_ topics: BenchTopics, _ connection: ConnectionOptions) throws {
        if topics.deleteTopic, !topics.createTopic {
            throw ValidationError(
                "--delete-topic requires --create-topic, because the next run needs the topic.")
        }
        createdTopics = topics.createTopic && !topics.temporaryTopic ? topics.names : []
        requestTimeoutMs = connection.requestTimeout
    }
}
