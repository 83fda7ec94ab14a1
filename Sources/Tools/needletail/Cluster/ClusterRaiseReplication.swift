import Admin
import ArgumentParser
import Client
import CommandSupport
import Configuration
import Messages
import Metadata
import PlacementAdmin
import Vocabulary

struct ClusterRaiseReplication: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "raise-replication", abstract: "Give every topic as many copies as a new one would get.",
        discussion: """
            Each partition with fewer gets three replicas, or one per broker and the others as brokers join. A \
            min.insync.replicas of 1 that is stored for the cluster is then removed, so that a topic with three \
            replicas needs two in sync. A topic's own min.insync.replicas stays.

            Producers and consumers keep running. If you interrupt the command, run it again.

            Examples:
              needletail cluster raise-replication --dry-run
              needletail cluster raise-replication --rate 50MB
            """)

    private static let inSyncMin: String = "min.insync.replicas"

    @OptionGroup var moves: MoveOptions
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        let factor: Int = min(Redundancy.replicas, try session.describeNodes().brokers.count)
        let watch = try MoveWatch(.raiseReplication(Int32(factor)), moves, session, connection)
        // The strongest first. A broker's own file counts only as far as the nodes agree on it.
        let broker: BrokerID = session.runningBrokers.first ?? .none
        let ones: [ConfigSource?] = try session.configs(
            AdminRequests.brokerResource, "\(broker)", from: .broker(broker), withSynonyms: true
        ).filter { $0.name == Self.inSyncMin }.flatMap(\.synonyms)
            .prefix { $0.value.flatMap { Int(configText: $0) } == 1 }.map {
                ConfigSource(rawValue: $0.source)
            }
        let storesOne: Bool = ones.contains(.dynamicDefaultBroker)
        if moves.dryRun {
            watch.printPlan()
            if storesOne, !moves.json { print("the cluster's \(Self.inSyncMin)=1 would be removed") }
        } else {
            try watch.run()
            print("every partition has at least \(count(factor, "replica"))")
            if storesOne {
                try session.alter(
                    AdminRequests.alterConfigs(
                        AdminRequests.brokerResource, "", set: [], delete: [Self.inSyncMin]))
                print("removed the cluster's \(Self.inSyncMin)=1")
            }
        }
        guard ones.contains(.staticBroker) else { return }
        throw Failure.failed(
            "the nodes' files still set \(Self.inSyncMin)=1; remove that line, and restart the nodes one by one"
        )
    }
}
