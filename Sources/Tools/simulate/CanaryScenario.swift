import ArgumentParser
import Glibc

/// One row of the canary table: a planted bug, a short scenario, and a seed with which the scenario finds it.
struct CanaryScenario {
    /// The table in the source tree that this program was built from.
    static let defaultTable =
        #filePath.split(separator: "/", omittingEmptySubsequences: false).dropLast(4).joined(separator: "/")
        + "/Tests/canaries.txt"

    let seed: UInt64
    private let name: String
    /// Arguments of both runs, the one with the bug and the one without.
    private var arguments = ["--set", "base=minimal"]

    init(_ name: String, table: String, extraArguments: [String]) throws {
        guard
            let row = try WordFile(path: table, option: "--table").rows().first(where: { $0.first == name }),
            row.count >= 2,
            let seed = UInt64(row[1])
        else { throw ValidationError("\(table) has no row '\(name) SEED SETTINGS'. Add one.") }
        self.name = name
        self.seed = seed
        for word in row.dropFirst(2) {
            arguments += word.hasPrefix("+") ? ["--plant", String(word.dropFirst())] : ["--set", word]
        }
        arguments += extraArguments
    }

    /// Whether the run fails with the bug and passes without it.
    func isFound(seed: UInt64, quiet: Bool) throws -> Bool {
        let control = ["--seed", String(seed)] + arguments
        if try Self.passes(control + ["--plant", name], quiet: quiet) { return false }
        if try Self.passes(control, quiet: quiet) { return true }
        print("canary \(name): fails without the bug too: simulate \(control.joined(separator: " "))")
        return false
    }

    /// Runs in a child process, because a broker that finds the bug by an invariant traps.
    private static func passes(_ arguments: [String], quiet: Bool) throws -> Bool {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        for descriptor in quiet ? [STDOUT_FILENO, STDERR_FILENO] : [] {
            posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_WRONLY, 0)
        }
        let argv = (["simulate"] + arguments).map { strdup($0) } + [nil]
        defer { for argument in argv { free(argument) } }
        setenv("SWIFT_BACKTRACE", "enable=no", 1)  // Symbolizing takes longer than the run.
        fflush(nil)
        var (child, status): (pid_t, Int32) = (0, 0)
        guard posix_spawn(&child, "/proc/self/exe", &actions, nil, argv, environ) == 0,
            waitpid(child, &status, 0) == child
        else { throw ValidationError("Cannot run the simulation in a child process.") }
        let (signal, code) = (status & 0x7F, status >> 8)
        if signal == 0, code <= 1 { return code == 0 }
        if [SIGILL, SIGTRAP, SIGABRT].contains(signal) { return false }
        throw ValidationError(
            "'simulate \(arguments.joined(separator: " "))' ended with "
                + (signal == 0 ? "exit code \(code)." : "signal \(signal)."))
    }
}
