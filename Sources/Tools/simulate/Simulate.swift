import ArgumentParser
@preconcurrency import Glibc
import Simulation
import Vocabulary

/// `simulate`: whole clusters in one thread, from one seed each, with everything going wrong that can.
@main
struct Simulate: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Simulate clusters in virtual time, inject faults, and check invariants.",
        discussion: """
            The seed determines the cluster size, the client requests and the faults. The same seed \
            always gives the same run and the same digest. A run that violates an invariant prints its seed, its \
            options and the last 100 trace lines, with one column per broker. See docs/internals/simulator.md.

            Examples:
              simulate --seed 42 --trace
              simulate --seeds 1..500 --coverage
              simulate --seeds 1..50 --twice
              simulate --seeds 1..20 --faults reformat,kill --set voters=3
              simulate --seeds 1..100 --set liveness=true
              simulate --canary acknowledgesUnsynced
              simulate --seeds 1..100 --canary acknowledgesUnsynced
              simulate --elections 6
              simulate --from 1 --minutes 480 --guided pairs.txt
            """)

    private static let guidedSeeds: Int = 2000

    @Option(help: "Run one seed.") var seed: UInt64?
    @Option(help: ArgumentHelp("Run seeds A to B, inclusive.", valueName: "A..B")) var seeds: SeedRange?
    @Option(help: "Run consecutive seeds from this one until --minutes have passed.") var from: UInt64?
    @Option(help: "Wall-clock time limit for --from.") var minutes: Int = 60
    @Option(
        help: ArgumentHelp(
            "Of every \(Simulate.guidedSeeds) seeds, run only the one that is most likely to reach pairs that this file lacks, "
                + "and add those that it reaches. Ends when no pair is missing. Several runs can share the file.",
            valueName: "file"))
    var guided: String?
    @Flag(help: "Print the full trace during the run.") var trace = false
    @Flag(help: "Run each seed twice and compare the digests.") var twice = false
    @Flag(help: "Print only failures and the summary.") var quiet = false
    @Flag(help: "Print in how many runs each pair of features, faults and operator actions overlapped.") var coverage = false
    @Option(
        help:
            "Inject only these faults, comma-separated: \(FaultOptions.names.joined(separator: ", ")); or none."
    )
    var faults: String?
    @Option(
        help: ArgumentHelp(
            "Run a planted bug's scenario. The exit code is 1 unless a seed fails with the bug and passes without it. "
                + "For debug builds, and builds with CANARIES=1 in the environment.",
            valueName: "name"))
    var canary: String?
    @Option(help: ArgumentHelp("The scenarios and seeds for --canary. (default: Tests/canaries.txt)", valueName: "file"))
    var table: String?
    @Option(help: ArgumentHelp("Enable a planted bug in an ordinary run. Can be repeated.", valueName: "name"))
    var plant: [String] = []
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "Override an option that the seed draws, or set a broker property. Can be repeated. Options: "
                + OptionSetting.names.joined(separator: ", ") + ".",
            valueName: "name=value"))
    var settings: [String] = []

    @Option(help: ArgumentHelp("Instead of a seed, check every history of one partition's elections with up to this many steps.", valueName: "depth"))
    var elections: Int?
    @Option(help: "With --elections, also check this many random, longer histories for each setting.") var walks: Int = 0

    @Flag(help: "List the planted bugs and exit.") var canaries = false

    func run() throws {
        if canaries, PlantedBugs.names.isEmpty { fputs("This build has no planted bugs. Build with CANARIES=1 in the environment.\n", stderr) }
        if canaries { return print(PlantedBugs.names.joined(separator: "\n")) }
        try OneOrder.insist()
        LastWords.arm()
        try PlantedBugs.plant(plant)
        if let canary { return try prove(canary) }
        if let elections { return try exploreElections(depth: elections) }
        var tally = Tally()
        if let guided {
            try playGuided(by: WordFile(path: guided, option: "--guided"), &tally)
        } else {
            for seed in try list() { try play(seed, &tally) }
        }
        if tally.compaction != CompactionCoverage() { print("compacted topics: \(tally.compaction)") }
        if tally.shares != ShareCoverage() { print("share groups: \(tally.shares)") }
        if tally.queueChanges != QueueChangeCoverage() { print("changes to queues: \(tally.queueChanges)") }
        if tally.tiering != TieringCoverage() { print("tiered storage: \(tally.tiering)") }
        if tally.gaps != ProgressGaps() { print("longest gaps in ms: \(tally.gaps)") }
        if coverage { for line in tally.pairs.report { print(line) } }
        print(tally.line)
        for name in tally.omitted(settings + (faults.map { ["faults=\($0)"] } ?? [])) {
            print("warning: \(name) occurred in no run; other options exclude it, or the runs are too short")
        }
        if !tally.failed.isEmpty {
            print("failed seeds: \(tally.failed.map(String.init).joined(separator: " "))")
            throw ExitCode(1)
        }
    }

    private func exploreElections(depth: Int) throws {
        guard (0...ElectionExplorer.depthMax).contains(depth), walks >= 0 else {
            throw ValidationError("--elections takes a depth from 0 to \(ElectionExplorer.depthMax), and --walks must not be negative.")
        }
        let explorer = ElectionExplorer(depth: depth, walks: walks)
        let counts: [String] = explorer.elections.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
        print("\(explorer.stateCount) states up to depth \(depth); elections: \(counts.joined(separator: ", "))")
        for (rule, history) in explorer.violations.sorted(by: { $0.key < $1.key }) { print("FAILED: \(rule)\n  \(history)") }
        if !explorer.violations.isEmpty { throw ExitCode(1) }
    }

    /// Without seeds on the command line only the table's seed is tried, so that a stale one fails at once.
    private func prove(_ name: String) throws {
        try PlantedBugs.plant([name])
        let flags = (trace ? ["--trace"] : []) + (twice ? ["--twice"] : [])
        let scenario = try CanaryScenario(name, table: table ?? CanaryScenario.defaultTable, extraArguments: overrides + flags)
        let isSearch = seed != nil || seeds != nil || from != nil
        let candidates: any Sequence<UInt64> = isSearch ? try list() : [scenario.seed]
        for seed in candidates where try scenario.isFound(seed: seed, quiet: quiet) {
            return print("canary \(name): found with seed \(seed)")
        }
        let advice = isSearch ? "" : ". Seed \(scenario.seed) is stale; run Tests/canaries --search SIMULATE"
        print("canary \(name): the bug was not found\(advice)")
        throw ExitCode(1)
    }

    /// The arguments that decide a run together with its seed.
    private var overrides: [String] {
        var arguments = settings.flatMap { ["--set", $0] }
        if let faults { arguments += ["--faults", faults] }
        return arguments + plant.flatMap { ["--plant", $0] }
    }

    private func replay(of seed: UInt64) -> String { "replay: simulate --seed \(seed) --trace" + overrides.map { " " + Escape.shellWord($0) }.joined() }

    private func list() throws -> any Sequence<UInt64> {
        switch (seed, seeds, from) {
        case (let seed?, nil, nil): return [seed]
        case (nil, let range?, nil): return range.range
        case (nil, nil, let first?):
            let deadline = clock() + minutes * 60
            return sequence(first: first) { clock() > deadline ? nil : $0 &+ 1 }
        default: break
        }
        throw ValidationError("Specify exactly one of --seed, --seeds and --from.")
    }

    private func playGuided(by file: WordFile, _ tally: inout Tally) throws {
        var guide = SeedGuide()
        let seeds: AnyIterator<UInt64> = try Self.iterator(of: list())
        try file.append([])
        while true {
            guide.markReached(Set(try file.rows().joined()))
            let candidates: [UInt64] = (0..<Self.guidedSeeds).compactMap { _ in seeds.next() }
            if candidates.isEmpty || guide.missing.isEmpty { break }
            guard let seed = try guide.choose(among: candidates, options) else { continue }
            try play(seed, &tally)
            try file.append(["\(seed)"] + guide.newPairs(in: tally.pairs))
        }
        if tally.runs == 0 { print("warning: no seed was run, because none can reach a pair that \(file.path) lacks") }
        print("\(guide.missing.count) possible pairs not reached: \(guide.missing.joined(separator: " "))")
    }

    private static func iterator(of seeds: some Sequence<UInt64>) -> AnyIterator<UInt64> { AnyIterator(seeds.makeIterator()) }

    private func play(_ seed: UInt64, _ tally: inout Tally) throws {
        let result = try once(seed, traced: trace)
        tally.add(result)
        if let failure = result.failure {
            print("\nseed \(seed) FAILED: \(failure)")
            print("options: \(result.options.description)")
            if !trace { for line in result.trace { print(line) } }
            print(replay(of: seed))
        } else if !quiet, let gaps = result.gaps {
            print("seed \(seed) ok, digest \(result.digest), \(result.virtualMs / 1000) s, \(result.options.liveness.sickness), longest gaps in ms: \(gaps)")
        } else if !quiet {
            print(
                "seed \(seed) ok, digest \(result.digest), \(result.virtualMs / 1000) s, \(result.happenings) events, "
                    + "\(result.counters.written) znode writes, \(result.counters.lost) requests lost, \(result.counters.expired) sessions expired, "
                    + "\(result.kafka.created) topics, \(result.kafka.produced + result.ledgerRecords) records, \(result.kafka.transactions) transactions"
            )
        }
        if twice {
            let again = try once(seed, traced: false)
            if again.digest != result.digest || again.happenings != result.happenings {
                tally.failed.append(seed)
                print(
                    "seed \(seed) FAILED: not deterministic; the second run had digest \(again.digest), the first \(result.digest)"
                )
            }
        }
        fflush(nil)
    }

    private func options(of seed: UInt64) throws -> SimulationOptions {
        var options = SimulationOptions(seed: seed)
        for text in settings {
            guard let setting = OptionSetting(text) else { throw ValidationError("--set \(text): \(OptionSetting.problem(of: text))") }
            setting.apply(to: &options)
        }
        if let faults, !options.faults.choose(named: faults) {
            throw ValidationError("Unknown fault in \(faults). Choose from: \(FaultOptions.names.joined(separator: ", ")).")
        }
        return options
    }

    private func once(_ seed: UInt64, traced: Bool) throws -> Simulation.Result {
        let simulation = Simulation(seed: seed, options: try options(of: seed), print: traced ? { print($0) } : nil)
        (LastWords.current, LastWords.replay) = (simulation, replay(of: seed))
        defer { LastWords.current = nil }
        if traced {
            print(simulation.options.description)
            print(simulation.cluster.world.trace.header)
        }
        return simulation.run()
    }
}

/// Sets and dictionaries are walked in an order that differs from process to process, and with it what clients are told first.
/// Runs are to be the same in all of them: the process starts itself anew where the order is fixed.
private enum OneOrder {
    static func insist() throws {
        let name = "SWIFT_DETERMINISTIC_HASHING"
        guard getenv(name) == nil else { return }
        setenv(name, "1", 1)
        var arguments = CommandLine.arguments.map { strdup($0) } + [nil]
        execv("/proc/self/exe", &arguments)
        throw ValidationError("Cannot re-execute the simulator: \(String(cString: strerror(errno))). Set \(name)=1 and run it again.")
    }
}

/// What came of all seeds.
private struct Tally {
    var runs = 0
    var failed: [UInt64] = []
    var virtualMs: Int64 = 0
    var happenings = 0
    var written = 0
    var topics = 0
    var records = 0
    var transactions = 0
    var undecided = 0
    var compaction = CompactionCoverage()
    var shares = ShareCoverage()
    var queueChanges = QueueChangeCoverage()
    var tiering: TieringCoverage = TieringCoverage()
    var gaps = ProgressGaps()
    var pairs = PairCoverage()

    mutating func add(_ result: Simulation.Result) {
        runs += 1
        virtualMs += result.virtualMs
        happenings += result.happenings
        written += result.counters.written
        topics += result.kafka.created
        records += result.kafka.produced + result.ledgerRecords
        transactions += result.kafka.transactions
        undecided += result.undecided
        compaction.add(result.compaction)
        pairs.add(result.pairs)
        if let coverage = result.shares { shares.add(coverage) }
        if let coverage = result.queueChanges { queueChanges.add(coverage) }
        tiering.add(result.tiering)
        if let longest = result.gaps { gaps.merge(longest) }
        if result.failure != nil { failed.append(result.seed) }
    }

    /// The features, faults, actions and phases that the settings name, and no run has reached.
    func omitted(_ settings: [String]) -> [String] {
        let phases: [String: TieringEvent] = ["losesObject=true": .lostObject, "endsDrill=true": .leaseExpiry, "trial=true": .trial]
        let prefixes = ["faults": "", "actions": "", "restore": "", "storeFaults": "store.", "lastingStoreFault": "store.", "sickness": "sick."]
        let features: [String: (feature: Feature, need: String)] = [
            "tiered": (.uploads, "objectStore=true"), "queue": (.queues, "shares=true"), "validated": (.schemas, "schemas=true"),
            "applications": (.applications, "a topic"),
        ]
        return settings.flatMap { setting -> [String] in
            if let phase = phases[setting] { return tiering[phase] == 0 ? [setting] : [] }
            let words = setting.split { $0 == "=" || $0 == "," }.map(String.init)
            if words[0] == "topic" || setting == "applications=true" {
                return words.compactMap { word in
                    features[word].flatMap { pairs[.feature($0.feature), .feature($0.feature)] == 0 ? "\(word), which needs \($0.need)," : nil }
                }
            }
            let names = prefixes[words[0]].map { prefix in words.dropFirst().map { prefix + $0 } } ?? []
            return Activity.all.filter { names.contains($0.description) && pairs[$0, $0] == 0 }.map(\.description)
        }
    }

    var line: String {
        "\(runs) seeds, \(failed.count) failed, \(virtualMs / 60_000) simulated minutes, \(happenings) events, "
            + "\(written) znode writes, \(topics) topics, \(records) records, \(transactions) transactions, \(undecided) linearizability checks inconclusive"
    }
}

/// A broker that stops itself (`invariant`) stops this process: what led to it is told all the same.
private enum LastWords {
    nonisolated(unsafe) static var current: Simulation?
    nonisolated(unsafe) static var replay: String = ""

    static func arm() {
        for number in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE] {
            signal(number) { number in
                signal(number, SIG_DFL)
                if let simulation = LastWords.current {
                    print("\nseed \(simulation.seed) FAILED: invariant failure or crash; see the message above")
                    print("options: \(simulation.options.description)")
                    for line in simulation.cluster.world.trace.lines { print(line) }
                    print(LastWords.replay)
                    fflush(nil)
                }
                raise(number)
            }
        }
    }
}

struct SeedRange: ExpressibleByArgument {
    let range: ClosedRange<UInt64>

    init?(argument: String) {
        let parts = argument.split(separator: ".", omittingEmptySubsequences: true)
        guard parts.count == 2, let first = UInt64(parts[0]), let last = UInt64(parts[1]), first <= last
        else { return nil }
        range = first...last
    }
}

/// What `--canary` and `--canaries` know of; nothing in builds without them.
private enum PlantedBugs {
    #if CANARIES
    static var names: [String] { Canary.allCases.map { "\($0)" } }

    static func plant(_ names: [String]) throws { Canary.choose(all: try names.map(find)) }

    private static func find(_ name: String) throws -> Canary {
        if let bug = Canary.allCases.first(where: { "\($0)" == name }) { return bug }
        throw ValidationError("Unknown planted bug \(name). Choose from: \(names.joined(separator: ", ")).")
    }
    #else
    static var names: [String] { [] }

    static func plant(_ names: [String]) throws {
        if names.isEmpty { return }
        throw ValidationError("This build has no planted bugs. Build with CANARIES=1 in the environment.")
    }
    #endif
}

/// Seconds, for --minutes only.
private func clock() -> Int { time(nil) }
