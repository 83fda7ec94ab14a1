import ArgumentParser
import ClientRuntime
import CommandSupport
import Vocabulary

struct BenchReportCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "report", abstract: "Plot saved results together in one HTML page.",
        discussion: """
            Reads the files that produce, consume, end-to-end, queue, znode and compare write with --json. A run is \
            named after its --label, or else its file. The first run is the baseline for the others.

            Examples:
              needletail bench report before.json after.json --report report.html
              needletail bench report a.json b.json --names lz4,zstd --title Codecs --report codecs.html
            """)

    @Argument(
        help: ArgumentHelp("Saved results, or - for standard input.", valueName: "result.json"),
        completion: .file(extensions: ["json"]))
    var files: [String]
    @Option(help: ReportFile.help) var report: ReportFile
    @Option(help: "Comma-separated names of the results, in order.") var names: String?
    @Option(help: "The page's heading.") var title: String?

    func validate() throws { try report.validate(distinctFrom: files) }

    func run() throws {
        var entries: [ReportPage.Entry] = []
        for file in files {
            do throws(SavedResults.Problem) {
                entries += try SavedResults.read(file).map {
                    ReportPage.Entry(file: file == "-" ? nil : file, result: $0)
                }
            } catch {
                throw Failure.failed("\(file == "-" ? "standard input" : file): \(error.message)")
            }
        }
        if let names = names?.exact.split(separator: ",") {
            guard names.count == entries.count else {
                complain(
                    "Error: --names needs one name for each result: \(entries.count), not \(names.count).")
                throw ExitCode.validationFailure
            }
            for (index, name) in names.enumerated() { entries[index].name = name }
        }
        try report.write(ReportPage(title: title, entries: entries))
    }
}
