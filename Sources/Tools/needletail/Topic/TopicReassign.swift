import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Glibc
import Messages
import Vocabulary

struct TopicReassign: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reassign", abstract: "Move a topic's partitions to other brokers.",
        discussion: """
            New replicas catch up before the old ones are removed, while producers and consumers keep \
            running. The first broker in --replicas is the preferred leader. Interrupting the command does \
            not cancel the reassignment. To change only the number of replicas, use 'needletail topic alter'.

            --from-file reads the JSON format of kafka-reassign-partitions.sh, and --export prints the current \
            assignment in it.

            Examples:
              needletail topic reassign orders --replicas 2,3,4 --wait
              needletail topic reassign orders --partition 3 --replicas 1,2
              needletail topic reassign orders --cancel
              needletail topic reassign orders --export > plan.json
              needletail topic reassign --from-file plan.json --dry-run
            """)

    @Argument(help: "The topic's name. (default with --from-file: all topics in the file)") var name: String?
    @OptionGroup var connection: ConnectionOptions
    @Option(help: ArgumentHelp("Comma-separated broker ids of the new replicas.", valueName: "ids")) var replicas: String?
    @Option(help: ArgumentHelp("Take the replicas from a JSON file, or from standard input with '-'.", valueName: "file"), completion: .file()) var fromFile: String?
    @Option(name: .shortAndLong, help: "Reassign only this partition.") var partition: Int32?
    @Flag(help: "Cancel the reassignment in progress.") var cancel = false
    @Flag(help: "Print the current replicas as JSON. Changes nothing.") var export = false
    @Flag(help: "Print the old and new replicas without moving anything.") var dryRun = false
    @Flag(help: "Wait until the reassignment completes.") var wait = false

    private typealias Assignment = ReassignmentFile.Assignment

    func validate() throws {
        guard [replicas != nil, fromFile != nil, cancel, export].count(where: { $0 }) == 1 else {
            throw ValidationError("Specify one of --replicas, --from-file, --cancel and --export.")
        }
        if name == nil, fromFile == nil || partition != nil { throw ValidationError("Specify the topic.") }
        if dryRun, cancel { throw ValidationError("--dry-run and --cancel cannot be used together.") }
        if let replicas, ids(replicas) == nil { throw ValidationError("--replicas must be a list of broker ids, such as 1,2,3.") }
    }

    private func ids(_ text: String) -> [Int32]? {
        let ids = text.split(separator: ",", omittingEmptySubsequences: false).map { Int32($0) }
        return ids.contains(nil) ? nil : ids.compactMap { $0 }
    }

    func run() throws {
        let imported = try fromFile.map(ReassignmentFile.read)?.filter { $0.topic == name ?? $0.topic && $0.partition == partition ?? $0.partition }
        if let fromFile, imported?.isEmpty == true { throw Failure.failed("\(fromFile) has none of these partitions") }
        let session = try AdminSession(connection)
        let topics = imported.map { Set($0.map(\.topic)).sorted() } ?? [name!]
        let places = try OffsetLookup(session).partitions(of: topics, numbers: [])
        let view = session.view
        func current(_ topic: String, _ index: Int32) throws -> [Int32] {
            let place = TopicPartition(topic: topic, partition: index)
            guard index >= 0, let state = view[place] else {
                throw Failure.failed("\(place): \(brokerProblem(.unknownTopicOrPartition, "Unable to find partition \(topic):\(index)."))")
            }
            return state.replicas
        }
        let chosen = partition.map { [$0] } ?? places.map(\.partition)
        let plan: [Assignment] = try imported ?? chosen.map { (name!, $0, try replicas.flatMap(ids) ?? current(name!, $0)) }
        if export { return print(ReassignmentFile.json(try withoutLeavingReplicas(plan, session))) }
        let before = try plan.map { try current($0.topic, $0.partition) }
        if imported != nil || dryRun { try checkBrokers(in: plan, session) }
        if !cancel, imported == nil, plan.count > 1, Set(before.map(\.first)).count > 1 {
            complain("warning: broker \(plan[0].replicas[0]) becomes the preferred leader of all \(plan.count) partitions; 'needletail cluster rebalance' spreads them")
        }
        if dryRun {
            let rows = zip(plan, before).map { new, old in
                [new.topic, "\(new.partition)"] + [old, new.replicas].map { $0.map(String.init).joined(separator: ",") }
            }
            printTable([["topic", "partition", "from", "to"]] + rows)
            return complain("dry run; nothing was changed")
        }
        try submit(plan, session)
        for topic in wait ? topics : [] { try waitUntilDone(session, plan.filter { $0.topic == topic }) }
        if cancel {
            var stalls: StalledMoveWarning = StalledMoveWarning()
            var request: ListPartitionReassignmentsRequest = ListPartitionReassignmentsRequest()
            request.topics = [.init(name: name!, partitionIndexes: plan.map(\.partition))]
            try stalls.check(session.call(request), session)
            return print("\(name!): reassignment cancelled")
        }
        for topic in topics {
            let partitions = count(plan.count { $0.topic == topic }, "partition")
            print("\(topic): \(partitions) \(wait ? "moved" : "moving")\(replicas.map { " to \($0)" } ?? "")")
        }
    }

    /// During a reassignment the metadata lists old and new replicas, and applying that would raise the replication factor.
    private func withoutLeavingReplicas(_ plan: [Assignment], _ session: AdminSession) throws -> [Assignment] {
        let moves = try session.call(AdminRequests.listReassignments(name!, plan.map(\.partition)), to: .any).topics.flatMap(\.partitions)
        let leaving = Dictionary(moves.map { ($0.partitionIndex, $0.removingReplicas) }) { $1 }
        return plan.map { topic, index, replicas in (topic, index, replicas.filter { leaving[index]?.contains($0) != true }) }
    }

    /// The controller checks this too, but it would start the valid parts of a file.
    private func checkBrokers(in plan: [Assignment], _ session: AdminSession) throws {
        let known = try session.call(AdminRequests.describeCluster(includeFenced: true), to: .any).brokers.map(\.brokerId)
        for (topic, index, replicas) in plan {
            if let id = replicas.first(where: { !known.contains($0) }) { throw Failure.failed("\(topic)-\(index): broker \(id) is not registered") }
            if Set(replicas).count < replicas.count { throw Failure.failed("\(topic)-\(index): a broker is named twice") }
        }
    }

    private func submit(_ plan: [Assignment], _ session: AdminSession) throws {
        let request = AdminRequests.reassign(plan.map { ($0.topic, $0.partition, cancel ? nil : $0.replicas) })
        for topic in try session.call(request).responses {
            if cancel, topic.partitions.allSatisfy({ ErrorCode.of($0.errorCode) == .noReassignmentInProgress }) {
                complain("warning: \(topic.name): there is no reassignment to cancel")
                throw ExitCode.success
            }
            for answer in topic.partitions where answer.errorCode != 0 {
                if cancel, ErrorCode.of(answer.errorCode) == .noReassignmentInProgress { continue }
                throw Failure.failed("\(topic.name)-\(answer.partitionIndex): \(brokerProblem(.of(answer.errorCode), answer.errorMessage))")
            }
        }
    }

    /// And until the broker that was asked shows it: it may hear of it a moment later than the controller.
    /// - Parameter plan: for one topic.
    private func waitUntilDone(_ session: AdminSession, _ plan: [Assignment]) throws {
        let name = plan[0].topic
        var looks = 0
        var warning = StalledMoveWarning()
        while true {
            let response = try session.call(AdminRequests.listReassignments(name, plan.map(\.partition)))
            if response.topics.isEmpty {
                let view = try session.refresh(topics: [name])
                let isShown = cancel || plan.allSatisfy { view[TopicPartition(topic: name, partition: $0.partition)].map { Set($0.replicas) } == Set($0.replicas) }
                looks += 1
                if isShown { return }
                if looks > 100 || view.topics[name]?.error == .unknownTopicOrPartition {
                    throw Failure.failed("\(name): the reassignment was cancelled or replaced, or the topic was deleted; see 'needletail topic describe'")
                }
            }
            try warning.check(response, session)
            usleep(50_000)
        }
    }
}

struct TopicElect: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "elect", abstract: "Run a preferred or unclean leader election.",
        discussion: """
            Moves leadership back to each partition's preferred (first) replica, for example after a \
            restart. Exits with 1 if an election fails, as when the preferred replica is not in the ISR or \
            --unclean finds no running replica. The other partitions still get their new leaders.

            Examples:
              needletail topic elect
              needletail topic elect orders
              needletail topic elect orders --unclean
            """)

    @Argument(help: "Names of the topics. (default: all)") var names: [String] = []
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Elect an out-of-sync replica for partitions without a leader. May lose committed records.") var unclean = false
    @Flag(help: "Succeed even if a preferred replica is not in the ISR.") var skipUnavailable = false

    func run() throws {
        let session = try AdminSession(connection)
        let view = try session.refresh(topics: names.isEmpty ? nil : names)
        let wanted = names.isEmpty ? view.sortedTopics.map(\.name) : names
        for name in wanted where view.topics[name]?.error != ErrorCode.none {
            throw Failure.failed(topicProblem(name, view.topics[name]?.error ?? .unknownTopicOrPartition, nil))
        }
        let request = AdminRequests.elect(wanted.map { ($0, view.topics[$0]!.partitions.count) }, unclean: unclean)
        let response = try session.call(request)
        guard response.errorCode == 0 else { throw Failure.failed("\(brokerProblem(.of(response.errorCode), nil))") }
        let answers = response.replicaElectionResults.flatMap { topic in topic.partitionResult.map { (topic.topic, $0) } }
        let elected = answers.filter { $0.1.errorCode == 0 }
        for (topic, answer) in answers where answer.errorCode != 0 && ErrorCode.of(answer.errorCode) != .electionNotNeeded {
            complain("\(topic)-\(answer.partitionId): \(brokerProblem(.of(answer.errorCode), answer.errorMessage))")
        }
        let places = elected.map { TopicPartition(topic: $0.0, partition: $0.1.partitionId) }
        let pending = unclean ? 0 : try countHandovers(in: places, session)
        print("elected a new leader for \(count(elected.count - pending, "partition"))")
        if pending > 0 {
            complain("warning: in \(count(pending, "partition")), the preferred replica leads only once it has caught up; see 'needletail topic describe'")
        }
        if unclean, !elected.isEmpty {
            complain("warning: a transaction whose marker is lost takes the outcome of its producer's next one; see 'Lost transaction markers' in the manual")
        }
        let expected: [ErrorCode] = [.none, .electionNotNeeded] + (skipUnavailable ? [.preferredLeaderNotAvailable] : [])
        let failed = answers.count { !expected.contains(.of($0.1.errorCode)) }
        if failed > 0 {
            throw Failure.failed("the election failed for \(count(failed, "partition")); run 'needletail cluster status' to find replicas that are down, demoted, in maintenance or out of sync. A disk that was slow gets no leaderships for 30 s")
        }
    }

    /// The broker that is asked may learn of a new leader a moment after the controller.
    private func countHandovers(in places: [TopicPartition], _ session: AdminSession) throws -> Int {
        var pending = places
        for attempt in 0..<4 where !pending.isEmpty {
            if attempt > 0 { usleep(50_000) }
            let view = try session.refresh(topics: Set(pending.map(\.topic)).sorted())
            pending.removeAll { view[$0]?.leader.value == view[$0]?.replicas.first }
        }
        return pending.count
    }
}
