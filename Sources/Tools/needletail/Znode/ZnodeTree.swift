import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import Vocabulary
import ZooKeeper

struct ZnodeTree: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tree", abstract: "Show a znode and its descendants.",
        discussion: """
            With --format json, prints one object per znode. Znodes that are deleted during the traversal \
            are omitted.

            Examples:
              needletail znode tree /
              needletail znode tree /brokers --depth 2 --format json
            """)

    @Argument(help: "The znode path.") var path = "/"
    @OptionGroup var options: ZnodeOptions
    @Option(help: "Maximum number of levels to descend.") var depth: Int?
    @Option(help: "Output format.") var format = ZnodeFormat.text

    private struct Node {
        var children: [String] = []
        var stat: ZooKeeperStat?  // Nil: not allowed to look.
    }

    func validate() throws {
        try ZnodeText.check(path)
        if let depth, depth < 0 { throw ValidationError("--depth must not be negative.") }
    }

    func run() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        let nodes = try read(session)
        var output = Output()
        var open = [(path: path, name: path, level: 0)]
        while let (path, name, level) = open.popLast(), !output.isClosed {
            guard let node = nodes[path] else { continue }
            output.append(line: format == .json ? TerminalLine(json(path, node)) : TerminalLine(text(name, node, level)))
            for child in node.children.sorted(by: { $0.exact > $1.exact }) {
                open.append((ZnodeText.child(child, of: path), child, level + 1))
            }
        }
        output.flush()
    }

    /// Level by level, each asked for at once.
    private func read(_ session: ZnodeSession) throws -> [ExactText: Node] {
        var nodes: [ExactText: Node] = [:]
        var level = [path]
        var levelsLeft = depth ?? .max
        while !level.isEmpty {
            let replies = try session.call(level.map { .getChildren2(ReadRequest(path: $0)) })
            var next: [String] = []
            for (path, reply) in zip(level, replies) {
                switch reply {
                case .children(let names, let stat):
                    nodes[path] = Node(children: levelsLeft > 0 ? names : [], stat: stat)
                    if levelsLeft > 0 { next += names.map { ZnodeText.child($0, of: path) } }
                case .failure(.noAuth): nodes[path] = Node()
                case .failure(.noNode) where path.exact != self.path.exact: continue
                default: throw ZnodeText.unexpected(reply, path)
                }
            }
            level = next
            levelsLeft -= 1
        }
        return nodes
    }

    private func text(_ name: String, _ node: Node, _ level: Int) -> String {
        var notes: [String] = []
        if let stat = node.stat {
            if stat.dataLength > 0 { notes.append(count(Int(stat.dataLength), "byte")) }
            if stat.ephemeralOwner != 0 { notes.append("ephemeral") }
        } else {
            notes.append("permission denied")
        }
        let note = notes.isEmpty ? "" : "  (\(notes.joined(separator: ", ")))"
        return String(repeating: "  ", count: level) + name + note
    }

    private func json(_ path: String, _ node: Node) -> JSON {
        let stat = node.stat.map(ZnodeText.json) ?? .null
        return .object([("path", .string(path)), ("stat", stat)])
    }
}
