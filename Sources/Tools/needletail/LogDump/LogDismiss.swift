import ArgumentParser
import CommandSupport

struct LogDismiss: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "dismiss", abstract: "Give up the truncated records that a replica has saved.",
        discussion: """
            Run it on the broker's host, while the broker runs or not. 'cluster status' stops reporting the \
            directory, and the broker deletes it once it is older than log.truncated.retention.ms, which may \
            be at once.

            Examples:
              needletail log dismiss data/orders-0.4711.1767225600000-truncated
              needletail log dismiss data/__consumer_offsets-*-truncated
            """)

    @Argument(help: ArgumentHelp("Directories named *-truncated.", valueName: "directory"))
    var paths: [String]

    func run() throws {
        for directory in try paths.map(SavedTailDirectory.init) {
            print(
                try directory.resolve() ? "dismissed \(directory.path)" : "\(directory.path) is not reported")
        }
    }
}
