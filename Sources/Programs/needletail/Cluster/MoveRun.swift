import Admin
import ArgumentParser
import Client
import ClientRuntime
import Glibc
import Messages
import Metadata
import Vocabulary

/// Carries out moves, some at a time, and says how far it is.
struct MoveRun {
    private let session: AdminSession
    private let cluster: ClusterSurvey
    private let options: MoveOptions
    private let connection: ConnectionOptions

    private static let throttles = ["leader.replication.throttled", "follower.replication.throttled"]

    init(_ session: AdminSession, _ cluster: ClusterSurvey, _ options: MoveOptions, _ connection: ConnectionOptions) {
        self.connection = connection
        self.session = session
        self.cluster = cluster
        self.options = options
    }

    func carryOut(_ moves: [BalancePlan.Move]) throws {
        let bytes = moves.reduce(0) { $0 + $1.bytes }
        if moves.contains(where: { $0.bytes > 0 && cluster.tiered.contains($0.name.topic) }) {
            complain("note: sizes are upper limits; a new replica of a tiered topic without compaction copies only what is not uploaded")
        }
        if options.dryRun {
            for move in moves {
                print("\(move.name.topic)-\(move.name.partition) to \(move.replicas.map { "\($0)" }.joined(separator: ",")), \(sizeText(move.bytes))")
            }
            return print("\(count(moves.count, "partition")) and \(sizeText(bytes)) would move")
        }
        if moves.isEmpty { return }
        let topics = Set(moves.filter { $0.bytes > 0 }.map(\.name.topic)).sorted()
        let before = try options.rate.map { _ in try throttles(topics) }
        do {
            if let rate = options.rate { try limit(topics, to: rate.bytes) }
            try move(moves, bytes)
        } catch {
            complain("Reassignments in progress will continue. Run the command again to move the rest.")
            // After an interrupt the session asks for nothing more.
            if let before { try restore(before, AdminSession(connection)) }
            throw error
        }
        if let before { try restore(before, session) }
        // Who was put first shall lead.
        let names = Set(moves.map(\.name.topic)).sorted().map { topic in (topic, cluster.partitions.count { $0.name.topic == topic }) }
        _ = try asking { try session.call(AdminRequests.elect(names, unclean: false)) }
        print("\(count(moves.count, "partition")) and \(sizeText(bytes)) moved")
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
            try begin(Array(next))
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
            let response = try asking { try session.call(AdminRequests.listReassignments()) }
            if !response.topics.contains(where: matches) { return }
            try warning.check(response, session)
            usleep(500_000)
        }
    }

    private func begin(_ moves: [BalancePlan.Move]) throws {
        if moves.isEmpty { return }
        let request = AdminRequests.reassign(moves.map { ($0.name.topic, $0.name.partition, $0.replicas.map(\.value)) })
        let response = try asking { try session.call(request) }
        for topic in response.responses {
            // A topic that was deleted meanwhile is no failure.
            for answer in topic.partitions where answer.errorCode != 0 && ErrorCode.of(answer.errorCode) != .unknownTopicOrPartition {
                throw Failure.failed("\(topic.name)-\(answer.partitionIndex): \(brokerProblem(.of(answer.errorCode), answer.errorMessage))")
            }
        }
    }

    private func stillMoving(_ warning: inout StalledMoveWarning) throws -> Set<PartitionName> {
        let response = try asking { try session.call(AdminRequests.listReassignments()) }
        try warning.check(response, session)
        return Set(response.topics.flatMap { topic in topic.partitions.map { PartitionName(topic: topic.name, partition: $0.partitionIndex) } })
    }

    /// What a broker or topic had set before.
    private struct Throttle {
        let resource: (type: Int8, name: String)
        let values: [(name: String, value: String)]
        let names: [String]
    }

    private func limit(_ topics: [String], to rate: Int) throws {
        let rates = Self.throttles.map { ("\($0).rate", "\(rate)") }
        let lists = Self.throttles.map { ("\($0).replicas", "*") }
        for broker in cluster.brokers where !broker.isFenced {
            try session.succeed(AdminRequests.alterBrokerConfigs(broker.brokerId, set: rates, delete: []), at: .broker(BrokerID(broker.brokerId)))
        }
        for topic in topics { try session.succeed(AdminRequests.alterTopicConfigs(topic, set: lists, delete: [])) }
    }

    private func throttles(_ topics: [String]) throws -> [Throttle] {
        var found: [Throttle] = []
        for broker in cluster.brokers where !broker.isFenced {
            let request = AdminRequests.describeConfigs(AdminRequests.brokerResource, ["\(broker.brokerId)"])
            let response = try asking { try session.call(request, to: .broker(BrokerID(broker.brokerId))) }
            try requireAuthorized(response)
            found += response.results.map { throttle($0, Self.throttles.map { "\($0).rate" }, setBy: 2) }
        }
        if topics.isEmpty { return found }
        let response = try asking { try session.call(AdminRequests.describeTopicConfigs(topics), to: .any) }
        try requireAuthorized(response)
        return found + response.results.map { throttle($0, Self.throttles.map { "\($0).replicas" }, setBy: 1) }
    }

    /// A denied description looks as if no throttle were set, and restoring that would delete one.
    private func requireAuthorized(_ response: DescribeConfigsResponse) throws {
        for result in response.results where ErrorCode.of(result.errorCode).isAuthorizationFailure {
            try requireSuccess(result.errorCode, needs: "describe-configs")
        }
    }

    /// - Parameter source: Kafka's number for a value of the resource's own.
    private func throttle(_ result: DescribeConfigsResponse.DescribeConfigsResult, _ names: [String], setBy source: Int8) -> Throttle {
        let own = result.configs.filter { names.contains($0.name) && $0.configSource == source }
        return Throttle(resource: (result.resourceType, result.resourceName), values: own.compactMap { config in config.value.map { (config.name, $0) } }, names: names)
    }

    private func restore(_ before: [Throttle], _ session: AdminSession) throws {
        for throttle in before {
            let gone = throttle.names.filter { name in !throttle.values.contains { $0.name == name } }
            if throttle.resource.type == AdminRequests.brokerResource, let id = Int32(throttle.resource.name) {
                try session.succeed(AdminRequests.alterBrokerConfigs(id, set: throttle.values, delete: gone), at: .broker(BrokerID(id)))
            } else {
                try session.succeed(AdminRequests.alterTopicConfigs(throttle.resource.name, set: throttle.values, delete: gone))
            }
        }
    }
}
