import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import ZooKeeper

struct ZnodeDelete: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Delete znodes.",
        discussion: """
            Examples:
              needletail znode delete /app/config
              needletail znode delete /app --recursive
              needletail znode delete /app/config --if-version 3
            """)

    @Argument(help: "The znode paths.") var paths: [String]
    @OptionGroup var options: ZnodeOptions
    @Flag(help: "Also delete all descendants.") var recursive = false
    @Option(
        name: [.customLong("if-version"), .customLong("version")],
        help: ArgumentHelp("Fail unless the znode has this version. -1 matches any.", valueName: "version"))
    var ifVersion: Int32 = -1
    @Flag(help: "Do not warn if a znode does not exist.") var ifExists = false
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws {
        if paths.isEmpty { throw ValidationError("Specify at least one znode.") }
        for path in paths {
            try ZnodeText.check(path)
            if path == "/" { throw ValidationError("The root cannot be deleted.") }
        }
        if recursive, ifVersion != -1 {
            throw ValidationError("--recursive and --if-version cannot be used together.")
        }
    }

    func run() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        var failed = false
        for path in paths {
            let (deleted, code) =
                recursive ? try ZnodeSubtree.delete(path, session) : try deleteOne(path, session)
            if code == .ok || code == .noNode && (ifExists || ifVersion == -1) {
                if code == .noNode, !ifExists { complain("warning: \(path): \(ZnodeText.explain(code))") }
                report(path, deleted)
            } else {
                failed = true
                let advice = code == .notEmpty && !recursive ? "; pass --recursive to delete them too" : ""
                complain("error: \(path): \(ZnodeText.explain(code))\(advice)")
            }
        }
        if failed { throw ExitCode.failure }
    }

    private func deleteOne(_ path: String, _ session: ZnodeSession) throws -> (deleted: Int, ResultCode) {
        let reply = try session.call(.delete(VersionedPath(path: path, version: ifVersion)))
        return (reply.code == .ok ? 1 : 0, reply.code)
    }

    private func report(_ path: String, _ deleted: Int) {
        switch format {
        case .text:
            if deleted == 0 { print("\(path) does not exist") }
            if deleted > 0 { print("deleted \(path)" + (recursive ? ", \(count(deleted, "node"))" : "")) }
        case .json:
            print(JSON.object([("path", .string(path)), ("deleted", .int(Int64(deleted)))]))
        }
    }
}
