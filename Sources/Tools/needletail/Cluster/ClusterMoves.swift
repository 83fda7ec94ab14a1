import Admin
import ArgumentParser
import BalancePlanner
import BalancingAdmin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Metadata
import PlacementAdmin
import Vocabulary

struct ClusterCordon: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cordon", abstract: "Stop assigning new replicas to a broker.",
        discussion: """
            The broker keeps and serves its existing replicas.

            Examples:
              needletail cluster cordon 2
              needletail cluster cordon 2 --undo
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @Flag(help: "Allow new replicas on the broker again.") var undo = false
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        let brokers = try session.call(AdminRequests.describeCluster(includeFenced: true), to: .any).brokers
        guard brokers.contains(where: { $0.brokerId == id }) else {
            throw Failure.unavailable("broker \(id) is not registered; run 'needletail cluster brokers --fenced' to list the brokers")
        }
        try MoveOperations(session).cordon(id, !undo)
        print("broker \(id) is \(undo ? "no longer cordoned" : "cordoned")")
    }
}

struct ClusterDrain: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Move all replicas off a broker.",
        discussion: """
            Cordons the broker and reassigns its replicas while producers and consumers keep running. If you \
            interrupt the command, reassignments in progress continue. Run it again to move the rest.

            Examples:
              needletail cluster drain 2
              needletail cluster drain 2 --rate 50MB --dry-run
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @OptionGroup var moves: MoveOptions
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        let broker = try session.describeNodes().brokers.first { $0.brokerId == id }
        // An unregistered broker can still be assigned replicas.
        guard try broker != nil || !session.refresh(topics: nil).partitions(where: { $0.replicas.contains(id) }).isEmpty else {
            throw Failure.failed("broker \(id) does not exist; run 'needletail cluster brokers --fenced' to list the brokers")
        }
        let watch = try MoveWatch(.drain(BrokerID(id)), moves, session, connection)
        if moves.dryRun { return watch.printPlan() }
        // One that is away gets nothing new as it is.
        if broker?.isFenced == false { try MoveOperations(session).cordon(id) }
        try watch.run()
        if broker == nil { return print("broker \(id) is drained") }
        if broker?.isFenced == true { complain("warning: broker \(id) was not running, so it is not cordoned; if it returns, it can get replicas again") }
        print("broker \(id) is drained; to remove it permanently, stop it and run 'needletail cluster unregister \(id)'")
    }
}

struct ClusterRebalance: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance", abstract: "Spread partitions evenly over the brokers.",
        discussion: """
            Repairs racks and filling disks, and evens out topics, data size and leadership with few moves. Run it \
            after adding a broker, or after a long outage of one. If you interrupt the command, \
            reassignments in progress continue. Run it again to move the rest.

            Examples:
              needletail cluster rebalance --dry-run
              needletail cluster rebalance --rate 50MB
            """)

    @OptionGroup var moves: MoveOptions
    @OptionGroup var connection: ConnectionOptions

    func run() throws {
        let watch = try MoveWatch(.rebalance, moves, AdminSession(connection), connection)
        guard watch.hasWork || moves.json else { return print(watch.plan.unmet.isEmpty ? "the cluster is balanced" : "no move would improve the balance") }
        if moves.dryRun { watch.printPlan() } else { try watch.run() }
    }
}

struct ClusterUnregister: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "unregister", abstract: "Remove a stopped broker or controller from the cluster.",
        discussion: """
            Drain and stop the broker first. Replicas that are still assigned to it stay assigned, with a warning.
            Its vote in the quorum is removed too, even if the broker is not registered.

            Example:
              needletail cluster unregister 4
            """)

    @Argument(help: "The broker's node.id.") var id: Int32
    @OptionGroup var connection: QuorumConnectionOptions

    func run() throws {
        let session = try AdminSession(connection)
        // First, because without a quorum a dead broker is never fenced and would seem to run.
        let voter = try QuorumView(session).partition.voter(id)
        // The server checks too, and it alone knows of controller-only nodes.
        let brokers = session.usesControllers ? [] : try session.describeNodes().brokers
        if brokers.contains(where: { $0.brokerId == id && !$0.isFenced }) { throw Failure.failed("broker \(id) is still running; stop it first") }
        let view = try session.refresh(topics: nil)
        let response = try session.call(UnregisterBrokerRequest(brokerId: id), to: .any)
        let code = ErrorCode.of(response.errorCode)
        guard code == .none || code == .brokerIdNotRegistered && voter != nil else {
            throw Failure.failed("broker \(id): \(brokerProblem(code, response.errorMessage))")
        }
        print("broker \(id) is unregistered")
        complain(
            "note: its machine still holds records, the users' password hashes and the secrets of its configuration. "
                + "A node of 'cluster init' or 'cluster join' also holds the CA's key and an admin's login; run 'needletail cluster reset' there. "
                + "If you cannot erase it, change those secrets; see docs/operate/nodes.md.")
        warnOfRemainingReplicas(in: view)
        guard let voter else { return }
        // The controller may not have finished removing the vote, and Kafka's leaves it.
        try session.removeVoter(id, directory: voter.replicaDirectoryId, mayBeGone: true, timeoutMs: connection.requestTimeout)
        print("broker \(id) is no longer a voter")
    }

    private func warnOfRemainingReplicas(in view: ClusterView) {
        let assigned = view.partitions { $0.replicas.contains(id) }
        if assigned.isEmpty { return }
        complain(
            "warning: broker \(id) is still assigned \(count(assigned.count, "replica")). "
                + "Run 'needletail cluster drain \(id)', or start a broker with node.id=\(id).")
        // Includes a partition whose other replicas are stale, or are the empty targets of a reassignment.
        let offline = assigned.filter { view[$0]?.leader == BrokerID.none }
        if offline.isEmpty { return }
        complain(
            "warning: broker \(id) may hold the only replica with all records of \(count(offline.count, "offline partition")): "
                + "\(abbreviated(offline)). To keep the records, start it on its old disk and drain it; "
                + "a node of 'cluster init' or 'cluster join' first needs 'cluster join --replace'.")
    }
}

extension ClusterView {
    fileprivate func partitions(where matches: (Partition) -> Bool) -> [TopicPartition] {
        topics.flatMap { name, topic in
            topic.partitions.indices.filter { matches(topic.partitions[$0]) }.map { TopicPartition(topic: name.text, partition: Int32($0)) }
        }
    }
}

struct MoveOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Replication throttle per broker in bytes per second, such as 50MB. (default: unlimited)", valueName: "bytes"))
    var rate: ByteSize?
    @Option(help: "Maximum number of partitions to move at once.") var parallel = 20
    @Flag(help: "Print the plan without moving anything.") var dryRun = false
    @Flag(help: "With --dry-run, print the plan as JSON.") var json = false

    func validate() throws {
        if json, !dryRun { throw ValidationError("--json requires --dry-run.") }
        if parallel < 1 { throw ValidationError("--parallel must be at least 1.") }
        if let rate, rate.bytes < 1 { throw ValidationError("--rate must be at least 1 byte per second.") }
    }
}
