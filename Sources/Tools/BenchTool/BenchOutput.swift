import ArgumentParser
import ClientRuntime
import Glibc
import JSONValues

/// The report options of the subcommands that run a series of measurements.
struct BenchOutput: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Write the result as JSON to this file. With -, print JSON instead of the table.",
            valueName: "file"))
    var json: String?
    @Flag(inversion: .prefixedNo, help: "Show progress on standard error. (default: on for a terminal)")
    var progress: Bool?
    @Option(help: "A label for this run in the JSON result.") var label: String?

    func validate() throws { try BenchReporting.requireWritable(json) }

    func showProgress(_ line: String) {
        if progress ?? (isatty(STDERR_FILENO) == 1) { complain(line) }
    }

    /// The text comes first, so that a file that cannot be written does not lose the result.
    func report(kind: String, fields: Described, printText: () -> Void) throws {
        if json != "-" { printText() }
        guard let json else { return }
        try BenchReporting.write(result(kind: kind, fields: fields), to: json)
    }

    func result(kind: String, fields: Described) -> JSON {
        .object([("kind", .string(kind)), ("label", label.map { .string($0) } ?? .null)] + fields)
    }
}
