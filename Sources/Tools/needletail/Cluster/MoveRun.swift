import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Glibc
import Messages
import Metadata
import PlacementAdmin
import Vocabulary

/// Carries out moves, some at a time, and says how far it is.
struct MoveRun {
    private let session: AdminSession
    private let cluster: ClusterSurvey
    private let options: MoveOptions
    private let connection: ConnectionOptions

    private var operations: MoveOperations { MoveOperations(session) }

    init(_ session: AdminSession, _ cluster: ClusterSurvey, _ options: MoveOptions, _ connection: ConnectionOptions) {
        self.connection = connection
        self.session = session
        self.cluster = cluster
        self.options = options
    }

    func carryOut(_ moves: [BalancePlan.Move]) throws {
        let bytes = moves.reduce(0) { $0 + $1.bytes }
        if moves.contains(where: { $0.bytes > 0 && cluster.tiered.contains($0.name.topic) }) {
            complain("note: sizes are upper limits; a new replica of a tiered topic with a local retention copies only what is not uploaded")
        }
        if options.dryRun {
            for move in moves {
                print("\(move.name.topic)-\(move.name.partition) to \(move.replicas.map { "\($0)" }.joined(separator: ",")), \(sizeText(move.bytes))")
            }
            return print("\(count(moves.count, "partition")) and \(sizeText(bytes)) would move")
        }
        if moves.isEmpty { return }
        let topics = Set(moves.filter { $0.bytes > 0 }.map(\.name.topic)).sorted()
        let before = try options.rate.map { _ in try operations.throttles(of: topics) } ?? []
        do {
            if let rate = options.rate { try operations.limit(before, toBytesPerSecond: Int64(rate.bytes)) }
            try move(moves, bytes)
        } catch {
            complain("Reassignments in progress will continue. Run the command again to move the rest.")
            // After an interrupt the session asks for nothing more.
            try restore(before, AdminSession(connection, knownBrokers: Array(session.view.brokers.values)))
            throw error
        }
        try restore(before, session)
        // Who was put first shall lead.
        let names = Set(moves.map(\.name.topic)).sorted().map { topic in (topic, cluster.partitions.count { $0.name.topic == topic }) }
        _ = try session.call(AdminRequests.elect(names, unclean: false))
        print("\(count(moves.count, "partition")) and \(sizeText(bytes)) moved")
    }

    private func restore(_ throttles: [MoveOperations.Throttle], _ session: AdminSession) throws {
        for id in try MoveOperations(session).restore(throttles) {
            complain(
                "warning: broker \(id) has stopped, and keeps this command's --rate; once it runs, correct its "
                    + "replication.throttled.rate values with 'needletail config set --broker \(id)'")
        }
    }

    private func move(_ moves: [BalancePlan.Move], _ bytes: Int64) throws {
        // Leaderless partitions go last, or they could fill every slot and block the others.
        let view = session.view
        let isLeaderless = { (move: BalancePlan.Move) in
            view[TopicPartition(topic: move.name.topic, partition: move.name.partition)]?.leader == BrokerID.none
        }
        var waiting = ArraySlice(moves.filter { !isLeaderless($0) } + moves.filter(isLeaderless))
        var warning = StalledMoveWarning()
        var reported: Int?
        var underWay: [PartitionName: BalancePlan.Move] = [:]
        var moved: Int64 = 0
        while !waiting.isEmpty || !underWay.isEmpty {
            let next = waiting.prefix(options.parallel - underWay.count)
            waiting = waiting.dropFirst(next.count)
            if !next.isEmpty { try operations.start(Array(next)) }
            for move in next { underWay[move.name] = move }
            let open = try stillMoving(&warning)
            for (name, move) in underWay where !open.contains(name) {
                underWay[name] = nil
                moved += move.bytes
            }
            let done = moves.count - waiting.count - underWay.count
            if done != reported { complain("\(done) of \(count(moves.count, "partition")) moved, \(sizeText(moved)) of \(sizeText(bytes))") }
            reported = done
            if !underWay.isEmpty { usleep(500_000) }
        }
    }

    /// Waits until nothing is leaving the broker any more.
    func finishOpenMoves(from id: Int32) throws {
        try waitForMoves { $0.partitions.contains { $0.removingReplicas.contains(id) } }
    }

    func finishOpenMoves(of topic: String) throws { try waitForMoves { $0.name == topic } }

    private func waitForMoves(where matches: (ListPartitionReassignmentsResponse.OngoingTopicReassignment) -> Bool) throws {
        var warning = StalledMoveWarning()
        while true {
            let response = try operations.ongoing()
            if !response.topics.contains(where: matches) { return }
            try warning.check(response, session)
            usleep(500_000)
        }
    }

    private func stillMoving(_ warning: inout StalledMoveWarning) throws -> Set<PartitionName> {
        let response = try operations.ongoing()
        try warning.check(response, session)
        return Set(response.topics.flatMap { topic in topic.partitions.map { PartitionName(topic: topic.name, partition: $0.partitionIndex) } })
    }
}
