import ArgumentParser
import ClientRuntime
import Vocabulary

/// One process's part of a workload. The generators share only their command line, and never talk to each other.
struct GeneratorShare {
    static let countMax: Int = 10_000

    var index: Int = 0
    var count: Int = 1
    var startMs: Int64?

    var isPartial: Bool { count > 1 }

    /// Which of so many clients this generator runs.
    func indexes(of total: Int) -> [Int] { Array(stride(from: index, to: total, by: count)) }

    /// The same on all generators of a run.
    func makeRunID() -> Int { isPartial ? Int(startMs ?? 0) : Int.random(in: 1 << 42..<1 << 46) }
}

struct GeneratorOptions: ParsableArguments {
    @Option(
        help: "Number of processes that share the workload. Merge their --json results with 'bench report'.")
    var generators: Int = 1
    @Option(help: "Which of the --generators this is, from 0.") var generatorIndex: Int?
    @Option(
        help: ArgumentHelp("When the load starts, in Unix seconds or ISO 8601.", valueName: "time"),
        transform: Self.milliseconds)
    var startAt: Int64?

    var share: GeneratorShare {
        GeneratorShare(index: generatorIndex ?? 0, count: generators, startMs: startAt)
    }

    func validate() throws {
        guard (1...GeneratorShare.countMax).contains(generators) else {
            throw ValidationError("--generators must be from 1 to \(GeneratorShare.countMax).")
        }
        if generators > 1, generatorIndex == nil || startAt == nil {
            throw ValidationError("--generators requires --generator-index and --start-at.")
        }
        if !(0..<generators).contains(share.index) {
            throw ValidationError(
                "--generator-index must be from 0 to \(generators - 1), one less than --generators.")
        }
    }

    private static func milliseconds(_ text: String) throws -> Int64 {
        let time = try Double(text).map { $0 * 1000 } ?? Double(ISOTime.milliseconds(text))
        guard (0...86_400_000).contains(time - Double(wallClock().milliseconds)) else {
            throw ValidationError("it must be within the next 24 hours on this machine's clock")
        }
        return Int64(time)
    }
}
