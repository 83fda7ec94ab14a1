import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import ZooKeeper

struct ZnodeGet: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get", abstract: "Print a znode's data.",
        discussion: """
            Appends a newline and, on a terminal, escapes control characters other than newline and tab. \
            --raw does neither. In JSON, data that is not UTF-8 appears as dataBase64.

            Examples:
              needletail znode get /app/config
              needletail znode get /controller --stat
              needletail znode get /app/blob --raw > blob
            """)

    @Argument(help: "The znode path.") var path: String
    @OptionGroup var options: ZnodeOptions
    @Flag(help: "Also print the znode's stat: zxids, times, versions and sizes.") var stat = false
    @Flag(help: "Print the exact bytes without a trailing newline.") var raw = false
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws {
        try ZnodeText.check(path)
        if raw, stat || format == .json {
            throw ValidationError("--raw cannot be used with --stat or --format json.")
        }
    }

    func run() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        let reply = try session.call(.getData(ReadRequest(path: path)))
        guard case .data(let data, let nodeStat) = reply else { throw ZnodeText.unexpected(reply, path) }
        if format == .json {
            print(
                JSON.object(
                    [("path", .string(path))] + ZnodeText.json(data: data)
                        + [("stat", ZnodeText.json(nodeStat))]))
            return
        }
        var output = Output()
        if raw { output.append(verbatim: data ?? []) } else { output.append(payload: (data ?? []) + "\n".utf8) }
        if stat { for line in ZnodeText.lines(nodeStat) { output.append(line: line) } }
        output.flush()
    }
}
