import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary
import ZooKeeper

struct ZnodeLs: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List a znode's children, one per line.",
        discussion: """
            Examples:
              needletail znode ls /
              needletail znode ls /brokers/ids --format json
            """)

    @Argument(help: "The znode path.") var path = "/"
    @OptionGroup var options: ZnodeOptions
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws { try ZnodeText.check(path) }

    func run() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        let reply = try session.call(.getChildren2(ReadRequest(path: path)))
        guard case .children(let names, let stat) = reply else { throw ZnodeText.unexpected(reply, path) }
        let sorted = names.sorted { $0.exact < $1.exact }
        if format == .json {
            print(
                JSON.object([
                    ("path", .string(path)), ("children", .strings(sorted)),
                    ("stat", ZnodeText.json(stat)),
                ]))
            return
        }
        var output = Output()
        for name in sorted { output.append(line: TerminalLine(znode: name)) }
        output.flush()
    }
}
