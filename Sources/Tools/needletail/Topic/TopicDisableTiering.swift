import ArgumentParser
import BackupAdmin
import ClientRuntime
import CommandSupport
import JSONValues

struct TopicDisableTiering: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "disable-tiering",
        abstract: "Download a topic's remote records, and then turn its tiering off.",
        discussion: """
            Every replica downloads the records that only the bucket has, so each needs the space for the whole \
            partition. Clients continue meanwhile. After an interruption, run the command again, or delete the \
            topic's config remote.storage.download to keep tiering.

            Examples:
              needletail topic disable-tiering orders
            """)

    @Argument(help: "The topic's name.") var name: String
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print JSON.") var json: Bool = false

    func run() throws {
        let session = try AdminSession(connection)
        let exit = TieringExit(of: name, session)
        var lines = ProgressLines()
        let wasTiered = try explainingBackupErrors(
            needs: "alter-configs on the topic, and describe on the cluster"
        ) {
            guard try exit.isTiered else { return false }
            try exit.run { progress in
                let brokers = progress.awaitedBrokers.sorted().map(String.init).joined(separator: ", ")
                lines.report(
                    "\(count(Int(progress.offsetCount), "offset")) to download\(brokers.isEmpty ? "" : "; waiting for the replicas on brokers \(brokers)"); 'cluster status' shows any obstacle"
                )
                for _ in 0..<3 { try session.pause() }
            }
            return true
        }
        if json { return print(JSON.object([("topic", .string(name)), ("changed", .bool(wasTiered))])) }
        print(
            wasTiered
                ? "every replica of \(name) has all its records, and its tiering is off"
                : "\(name) is neither tiered nor backed up; nothing was changed")
    }
}
