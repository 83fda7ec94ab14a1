import ArgumentParser
import BenchLoad
import ClientRuntime
import CommandSupport
import Glibc
import Vocabulary

/// One of the clusters in a comparison.
struct CompareSide {
    /// `a` or `b`, as in the names of its options.
    let letter: String
    let name: String
    let address: String
    let pids: [Int32]
    let topicConfigs: [String]
    let commandConfig: String?
    /// Supplies the TLS settings and credentials if there is no `commandConfig`.
    let profile: String?
    let overrides: [String]

    var title: String { "\(name) (\(address))" }

    /// Finds mistakes before the other side has spent time on a run.
    func requireUsable() throws {
        if let pid = pids.first(where: { ProcessSample(pid: $0) == nil }) {
            throw Failure.failed("process \(pid) not found; check --\(letter)-pid")
        }
        guard let commandConfig else { return }
        var status = stat()
        guard stat(commandConfig, &status) == 0, access(commandConfig, R_OK) == 0 else {
            throw Failure.failed("cannot read \(commandConfig): \(describe(errno))")
        }
        if status.st_mode & S_IFMT == S_IFIFO {
            throw Failure.failed(
                "\(commandConfig) is a pipe, but every run reads it again; use a regular file")
        }
    }
}

struct CompareSideOptions: ParsableArguments {
    @Option(
        name: .customLong("a"),
        help: ArgumentHelp("Bootstrap brokers of side A, or its servers for znode.", valueName: "host:port"))
    var a: String
    @Option(
        help: ArgumentHelp(
            "A local broker process of A, for CPU time and memory. May be repeated.", valueName: "pid"))
    var aPid: [Int32] = []
    @Option(
        help: ArgumentHelp("A property of the topics created on A. May be repeated.", valueName: "name=value")
    )
    var aTopicConfig: [ConfigPair] = []
    @Option(help: ArgumentHelp("Replaces --command-config for A.", valueName: "file"), completion: .file())
    var aCommandConfig: String?

    @Option(name: .customLong("b"), help: ArgumentHelp("Like --a, for side B.", valueName: "host:port"))
    var b: String?
    @Option(help: ArgumentHelp("Like --a-pid.", valueName: "pid")) var bPid: [Int32] = []
    @Option(help: ArgumentHelp("Like --a-topic-config.", valueName: "name=value")) var bTopicConfig:
        [ConfigPair] = []
    @Option(help: ArgumentHelp("Like --a-command-config.", valueName: "file"), completion: .file())
    var bCommandConfig: String?

    @OptionGroup var config: CommandConfigOption
    @Option(help: "Comma-separated names of the sides in the report.") var names: String = "A,B"

    private var nameList: [String] { names.exact.split(separator: ",") }

    func validate() throws {
        if b == nil, !bPid.isEmpty || !bTopicConfig.isEmpty || bCommandConfig != nil {
            throw ValidationError("--b-pid, --b-topic-config and --b-command-config require --b.")
        }
        if !((b == nil ? 1 : 2)...2).contains(nameList.count) || Set(nameList).count < nameList.count {
            throw ValidationError("--names needs a different name for each side, such as old,new.")
        }
    }

    var sides: [CompareSide] {
        func side(_ index: Int, _ address: String, _ pids: [Int32], _ configs: [ConfigPair], _ file: String?)
            -> CompareSide
        {
            CompareSide(
                letter: ["a", "b"][index], name: nameList[index], address: address, pids: pids,
                topicConfigs: configs.map { "\($0.name)=\($0.value)" },
                commandConfig: file ?? config.commandConfig, profile: config.profile,
                overrides: config.overrides)
        }
        let first = side(0, a, aPid, aTopicConfig, aCommandConfig)
        guard let b else { return [first] }
        return [first, side(1, b, bPid, bTopicConfig, bCommandConfig)]
    }
}
