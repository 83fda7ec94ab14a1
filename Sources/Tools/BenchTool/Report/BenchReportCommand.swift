import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary

struct BenchReportCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "report",
        abstract: "Plot saved results together, and merge those of several generators.",
        discussion: """
            Reads the files that the other subcommands, except disk, write with --json. A run is \
            named after its --label, or else its file. The first run is the baseline for the others.

            The results of the --generators of a run become one result, which is printed. The exit status is 1 if it \
            has failed or lost records.

            Examples:
              needletail bench report before.json after.json --report report.html
              needletail bench report a.json b.json --names lz4,zstd --title Codecs --report codecs.html
              needletail bench report generator-*.json --json merged.json
            """)

    @Argument(
        help: ArgumentHelp("Saved results, or - for standard input.", valueName: "result.json"),
        completion: .file(extensions: ["json"]))
    var files: [String]
    @Option(help: ReportFile.help) var report: ReportFile?
    @Option(help: ArgumentHelp("Write the merged result as JSON, or print it with -.", valueName: "file"))
    var json: String?
    @Option(help: ArgumentHelp("Write the merged result of 'bench run' in OMB's format.", valueName: "file"))
    var ombResult: String?
    @Option(help: "Comma-separated names of the results, in order.") var names: String?
    @Option(help: "The page's heading.") var title: String?

    func validate() throws {
        try ReportFile.validate(json: json, ombResult: ombResult, page: report, inputs: files)
    }

    func run() throws {
        var (entries, merged) = try read()
        if report == nil, merged.isEmpty {
            throw usageError("Specify the page to write, such as --report report.html.")
        }
        if json != nil, merged.count != 1 {
            throw usageError("--json needs the results of the generators of one run.")
        }
        if ombResult != nil, merged.map(\.kind) != ["run"] {
            throw usageError("--omb-result needs the results of the generators of one 'bench run'.")
        }
        if let names = names?.exact.split(separator: ",") {
            guard names.count == entries.count else {
                throw usageError(
                    "--names needs one name for each result: \(entries.count), not \(names.count).")
            }
            for (index, name) in names.enumerated() { entries[index].name = name }
        }
        for result in merged { result.show(withTable: json != "-" && ombResult != "-") }
        if let json { try BenchReporting.write(merged[0].json, to: json) }
        if let ombResult { try BenchReporting.write(OMBResult(merged[0]).json, to: ombResult) }
        try report?.write(ReportPage(title: title, entries: entries))
        if merged.contains(where: { $0.hasFailed || $0.isInterrupted }) { throw ExitCode.failure }
    }

    /// A merged result takes the place of the first of its generators.
    private func read() throws -> (entries: [ReportPage.Entry], merged: [BenchResult]) {
        var entries: [ReportPage.Entry] = []
        var runs: [(entry: Int, parts: [BenchResult])] = []
        for file in files {
            do {
                for result in try SavedResults.read(file) {
                    if result["generator"] != nil {
                        let part = try BenchResult(ofGenerator: result)
                        if let run = runs.firstIndex(where: {
                            $0.parts[0].share.startMs == part.share.startMs
                        }) {
                            runs[run].parts.append(part)
                            continue
                        }
                        runs.append((entries.count, [part]))
                    }
                    entries.append(ReportPage.Entry(file: file == "-" ? nil : file, result: result))
                }
            } catch let problem as SavedResults.Problem {
                throw Failure.failed("\(file == "-" ? "standard input" : file): \(problem.message)")
            }
        }
        let merged = try runs.map { try BenchResult(merging: $0.parts) }
        for (run, result) in zip(runs, merged) { entries[run.entry] = ReportPage.Entry(result: result.json) }
        return (entries, merged)
    }

    /// Outside `validate`, a `ValidationError` would add the usage of the root command.
    private func usageError(_ message: String) -> ExitCode {
        complain("Error: \(message)")
        return .validationFailure
    }
}
