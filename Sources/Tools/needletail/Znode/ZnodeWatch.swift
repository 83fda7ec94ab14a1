import ArgumentParser
import ClientRuntime
import CommandSupport
import JSONValues
import ZooKeeper

struct ZnodeWatch: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch", abstract: "Print a znode's watch events until interrupted.",
        discussion: """
            Prints each event's type (NodeCreated, NodeDeleted, NodeDataChanged or NodeChildrenChanged) and \
            path. With --recursive, descendants report their own events instead of NodeChildrenChanged. The \
            watch is restored after a reconnection, but changes made while disconnected may be missed.

            Examples:
              needletail znode watch /app/config
              needletail znode watch / --recursive --format json
            """)

    @Argument(help: "The znode path. It need not exist yet.") var path: String
    @OptionGroup var options: ZnodeOptions
    @Flag(help: "Also watch all descendants.") var recursive = false
    @Option(help: ArgumentHelp("Stop after this many events.", valueName: "n")) var count: Int?
    @Option(help: "Output format.") var format = ZnodeFormat.text

    func validate() throws {
        try ZnodeText.check(path)
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
    }

    func run() throws { try PendingWarnings.collect(during: watch, waits: { false }) }

    private func watch() throws {
        let session = try ZnodeSession(options)
        defer { session.close() }
        let watch = WatchRequest(path: path, mode: recursive ? .persistentRecursive : .persistent)
        let reply = try session.call(.addWatch(watch))
        guard case .watchAdded = reply else { throw ZnodeText.unexpected(reply, path) }
        complain("watching \(path)")
        session.tellsOfConnection = true
        var left = count ?? .max
        while left > 0 {
            let events = try session.nextEvents()
            if events.isEmpty { return }
            PendingWarnings.write()
            var output = Output(waits: false)
            for event in events.prefix(left) { output.append(line: line(event)) }
            try session.write(&output)
            if let problem = output.problem { throw Failure.failed("cannot write to standard output: \(problem)") }
            if output.isClosed { return }
            left -= min(left, events.count)
        }
    }

    private func line(_ event: WatcherEvent) -> TerminalLine {
        switch format {
        case .text: TerminalLine("\(event.kind.name) \(event.path)")
        case .json:
            TerminalLine(JSON.object([("type", .string(event.kind.name)), ("path", .string(event.path))]))
        }
    }
}

extension WatcherEvent.Kind {
    /// ZooKeeper's name for it.
    var name: String {
        switch self {
        case .none: "None"
        case .nodeCreated: "NodeCreated"
        case .nodeDeleted: "NodeDeleted"
        case .nodeDataChanged: "NodeDataChanged"
        case .nodeChildrenChanged: "NodeChildrenChanged"
        case .dataWatchRemoved: "DataWatchRemoved"
        case .childWatchRemoved: "ChildWatchRemoved"
        case .persistentWatchRemoved: "PersistentWatchRemoved"
        }
    }
}
