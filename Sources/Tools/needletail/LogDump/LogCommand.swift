import ArgumentParser
import ClientRuntime
import CommandSupport
import Glibc

/// `needletail log`: commands for the files of a log directory.
struct LogCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "Inspect and repair the files of a log directory, and recover truncated records.",
        subcommands: [LogDump.self, LogTruncate.self, LogReplay.self, LogDismiss.self])
}

struct LogDump: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dump",
        abstract: "Print and verify segments, indexes, snapshots and checkpoints.",
        discussion: """
            Verifies batch lengths, checksums and offset order, and that the offset and time indexes match \
            their segment. Exits with 1 if it finds a problem.

            The command only reads, so it is safe while the broker runs. It may then report a partially \
            written last batch, and checkpoints may be stale.

            Records of the metadata log are described without passwords, keys and znode data.

            Examples:
              needletail log dump data/orders-0
              needletail log dump --records data/orders-0/00000000000000000000.log
              needletail log dump --quiet data
            """)

    @Argument(help: "A file, a partition directory or a log directory.") var path: String
    @Flag(name: .shortAndLong, help: "Print every record.") var records = false
    @Flag(name: .shortAndLong, help: "Print every index entry.") var entries = false
    @Flag(name: .shortAndLong, help: "Print only problems and a summary.") var quiet = false

    func run() throws {
        let report = DumpReport(printsRecords: records, printsEntries: entries, isQuiet: quiet)
        let dump = Dump(path: path, report: report)
        guard dump.run() else { throw Failure.failed("cannot read \(path): \(describe(errno))") }
        let directory = path.hasSuffix(".log") ? String(path.dropLast(path.split(separator: "/").last?.count ?? 0)) + "." : path
        if !quiet, !path.contains("__cluster_metadata"), ["", "/.."].contains(where: { access("\(directory)\($0)/journal.properties", F_OK) == 0 }) {
            writeLine("note: the broker is running or has crashed, so the newest records may be only in the journal", to: STDERR_FILENO)
        }
        if report.problems > 0 { throw ExitCode.failure }
        if dump.files == 0 { throw Failure.failed("no segment, index, snapshot or checkpoint found at \(path)") }
    }
}
