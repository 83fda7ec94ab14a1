import ArgumentParser
import ClientRuntime
import CommandSupport
import Glibc
import JSONValues

/// The destination of `--report`.
struct ReportFile: ExpressibleByArgument {
    static let help = ArgumentHelp(
        "Write a self-contained HTML page with throughput and latency plots.", valueName: "file.html")
    static var defaultCompletionKind: CompletionKind { .file(extensions: ["html"]) }

    private let path: String

    init(argument: String) { path = argument }

    /// Fails before a run whose page could not be saved. It leaves an existing file as it is.
    /// - Parameter others: the other files that the command reads or writes.
    func validate(distinctFrom others: [String?]) throws {
        // `--report *.json` would otherwise replace the first result.
        if path.isEmpty || path == "-" || path.lowercased().hasSuffix(".json") {
            throw ValidationError("--report needs the name of an HTML file, such as report.html.")
        }
        let target = Self.resolved(path)
        if let other = others.compactMap({ $0 }).first(where: { Self.resolved($0) == target }) {
            throw ValidationError("--report would overwrite \(other). Choose another file.")
        }
        try BenchReporting.requireWritable(path, option: "--report")
        if isStream { return }
        // The page is renamed into place, so its directory must accept a new file.
        let probe = "\(target).\(getpid()).tmp"
        let descriptor = open(probe, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else {
            throw SystemError("cannot write \(path): \(describe(errno)); choose another file for --report")
        }
        close(descriptor)
        unlink(probe)
    }

    /// Checks the outputs of a command that also reads files.
    static func validate(json: String?, ombResult: String?, page: ReportFile?, inputs: [String?]) throws {
        var taken = inputs.compactMap { $0 }.filter { $0 != "-" }
        for case (let option, let path?) in [("--json", json), ("--omb-result", ombResult)] {
            if taken.map(resolved).contains(resolved(path)) {
                throw ValidationError("\(option) would overwrite \(path). Choose another file.")
            }
            try BenchReporting.requireWritable(path, option: option)
            taken.append(path)
        }
        try page?.validate(distinctFrom: taken)
    }

    /// Writes the page of one run or comparison. If that failed, an earlier page is kept.
    func write(result: JSON, hasFailed: Bool) throws {
        let page = ReportPage(entries: [ReportPage.Entry(result: result)])
        guard hasFailed, !isStream, let status, status.st_size > 0 else { return try write(page) }
        let stem = path.hasSuffix(".html") ? String(path.dropLast(5)) : path
        var file = OutputFile("\(stem).failed.html", bytes: page.bytes, isSecret: isPrivate)
        var number = 1
        while file.exists {
            number += 1
            file = OutputFile("\(stem).failed-\(number).html", bytes: page.bytes, isSecret: isPrivate)
        }
        do { try file.write(replacing: false) } catch { throw Failure.failed("\(error)") }
        complain("The run failed or was interrupted, so \(path) is unchanged. Its report is \(file.path).")
    }

    /// Replaces a regular file atomically, and keeps its permissions and any symbolic link to it.
    func write(_ page: ReportPage) throws {
        if isStream { return try BenchReporting.write(page.bytes, to: path) }
        let mode = status?.st_mode
        let file = OutputFile(Self.resolved(path), bytes: page.bytes, isSecret: isPrivate)
        do { try file.write(replacing: true) } catch { throw Failure.failed("\(error)") }
        if let mode { chmod(file.path, mode & 0o777) }
    }

    private var status: stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }

    /// A pipe or device, such as /dev/stdout.
    private var isStream: Bool { status.map { $0.st_mode & S_IFMT != S_IFREG } ?? false }
    private var isPrivate: Bool { status.map { $0.st_mode & S_IROTH == 0 } ?? false }

    /// The absolute path without symbolic links. The file itself need not exist.
    private static func resolved(_ path: String) -> String {
        func real(_ path: String) -> String? {
            guard let result = realpath(path, nil) else { return nil }
            defer { free(result) }
            return String(cString: result)
        }
        let name = path.utf8.lastIndex(of: UInt8(ascii: "/")).map(path.utf8.index(after:)) ?? path.startIndex
        return real(path) ?? real(path[..<name] + ".").map { "\($0)/\(path[name...])" } ?? path
    }
}
