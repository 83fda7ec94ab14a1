import Admin
import BackupAdmin
import Client
import Messages
import Metadata
import Records
import Vocabulary

@testable import Simulation

let copyRate: String = "remote.log.manager.copy.max.bytes.per.second"
let hourMs: Int64 = 3_600_000
/// Restore points are kept for an hour.
let retainedPoints: [String: String] = ["remote.storage.restore.retention.ms": "\(hourMs)"]
/// Ten values of `numbered(_, size: 1000)` fill a segment.
let backedUp: [String: String] = ["remote.storage.enable": "true", "internal.segment.bytes": "11000"]
let evicted: [String: String] = backedUp.merging(["local.retention.ms": "1"]) { $1 }
let uncleanElections: [String: String] = [
    "unclean.leader.election.enable": "true", "min.insync.replicas": "1",
]

func numbered(_ count: Int, size: Int = 0) -> [String] {
    (0..<count).map { "\($0)." + String(repeating: "x", count: max(0, size - "\($0).".count)) }
}

func + (a: [String: String], b: [String: String]) -> [String: String] { a.merging(b) { $1 } }

extension ScriptedCluster {
    /// ListOffsets' timestamps for tiered storage (KIP-405, KIP-1005).
    enum Mark: Int64 { case latest = -1, earliest = -2, earliestLocal = -4, lastTiered = -5 }

    func create(_ topic: String, _ replicas: [[Int32]] = [[1]], _ configs: [String: String] = [:]) throws {
        var request = AdminRequests.createTopics(
            [topic], partitions: -1, replicationFactor: -1,
            configs: configs.sorted { $0.key < $1.key }.map { ($0, $1) }, validateOnly: false, timeoutMs: 2000
        )
        request.topics[0].assignments = replicas.enumerated().map {
            .init(partitionIndex: Int32($0), brokerIds: $1)
        }
        let result = try command { try $0.call(request).topics[0] }
        try ClientError.check(result.errorCode, result.errorMessage)
    }

    func delete(_ topic: String) throws {
        let request = AdminRequests.deleteTopics([topic], timeoutMs: 2000)
        let result = try command { try $0.call(request, versionMax: 5).responses[0] }
        try ClientError.check(result.errorCode, result.errorMessage)
    }

    /// One batch for each value, whose key is the value's start.
    func write(_ topic: String, _ values: [String], partition: Int32 = 0, at time: Int64? = nil) throws {
        var rest: ArraySlice<String> = values[...]
        try retry("\(topic) takes writes") { session in
            while let value = rest.first {
                let result = try produce(
                    value, to: TopicPartition(topic: topic, partition: partition), at: time, session)
                try ClientError.check(result.errorCode, result.errorMessage)
                rest.removeFirst()
            }
        }
    }

    func produce(_ value: String, to place: TopicPartition, at time: Int64? = nil, _ session: CommandSession)
        throws
        -> ProduceResponse.PartitionProduceResponse
    {
        var builder = BatchBuilder()
        builder.append(timestamp: time ?? nowMs, key: Array(value.utf8.prefix(4)), value: Array(value.utf8))
        let request = ProduceRequest(
            topic: place.topic, batches: [(place.partition, builder.finish())], timeoutMs: 2000)
        return try session.call(request, to: try leader(of: place, session), versionMax: 12).responses[0]
            .partitionResponses[0]
    }

    func leader(of place: TopicPartition, _ session: CommandSession) throws -> AdminRoute {
        if session.leader(of: place) == .none { try session.refresh(topics: [place.topic]) }
        guard case let leader = session.leader(of: place), leader != .none else {
            throw ClientError.broker(.leaderNotAvailable, "\(place)")
        }
        return .broker(leader)
    }

    /// The result may be an error.
    func listOffset(_ timestamp: Int64, in topic: String, partition: Int32 = 0) throws
        -> ListOffsetsResponse.ListOffsetsPartitionResponse
    {
        let wanted = ListOffsetsRequest.ListOffsetsPartition(partitionIndex: partition, timestamp: timestamp)
        let request = ListOffsetsRequest(replicaId: -1, topics: [.init(name: topic, partitions: [wanted])])
        return try command {
            try $0.call(request, to: try leader(of: TopicPartition(topic: topic, partition: partition), $0))
        }.topics[0].partitions[0]
    }

    func offset(_ mark: Mark, in topic: String, partition: Int32 = 0) throws -> Int64 {
        var result = ListOffsetsResponse.ListOffsetsPartitionResponse()
        try wait("\(topic) has a leader") {
            result = try listOffset(mark.rawValue, in: topic, partition: partition)
            return result.errorCode == 0
        }
        return result.offset
    }

    func values(_ topic: String, partition: Int32 = 0) throws -> [String] {
        let place = TopicPartition(topic: topic, partition: partition)
        let end: Int64 = try offset(.latest, in: topic, partition: partition)
        var (next, values): (Int64, [String]) = (try offset(.earliest, in: topic, partition: partition), [])
        try retry("\(place) can be read") { session in
            while next < end {
                guard let page = try PageReader(session).page(of: place, from: next), page.next > next else {
                    throw Failure(description: "no records at offset \(next)")
                }
                values += page.records.map { String(decoding: $0.record.value ?? [], as: UTF8.self) }
                next = page.next
            }
        }
        return values
    }

    func awaitEviction(of topic: String) throws {
        try wait("\(topic) is evicted") {
            try offset(.earliestLocal, in: topic) == offset(.latest, in: topic)
        }
    }

    func trim(_ topic: String, before offset: Int64) throws {
        let place = TopicPartition(topic: topic, partition: 0)
        try retry("\(topic) can be trimmed") { session in
            try session.refresh(topics: [topic])
            let results = try OffsetOperations(session).deleteRecords(
                before: [(place, offset)], at: session.leader(of: place), timeoutMs: 2000)
            try ClientError.check(results[0].1.rawValue)
        }
    }

    func awaitFullISR(of topic: String) throws {
        try wait("\(topic) is in sync") {
            cluster.state(of: topic).map { !$0.isMoving && $0.isr.count == $0.replicas.count } == true
        }
    }

    /// Reassigns partition 0, and makes the first replica its leader.
    func elect(_ replicas: Int32..., in topic: String) throws {
        var reassignment = AdminRequests.reassign([(topic, 0, replicas)])
        var election = AdminRequests.elect([(topic, 1)], unclean: false)
        (reassignment.timeoutMs, election.timeoutMs) = (2000, 2000)
        let result = try command { try $0.call(reassignment).responses[0].partitions[0] }
        try ClientError.check(result.errorCode, result.errorMessage)
        try awaitFullISR(of: topic)
        try wait("broker \(replicas[0]) leads \(topic)") {
            try command { try $0.call(election) }
            return cluster.state(of: topic)?.leader == BrokerID(replicas[0])
        }
    }

    /// Once a point has everything that was written.
    func stopUploads(of topic: String) throws {
        try awaitPoint()
        try configure(topic, ["remote.log.copy.disable": "true"])
        try awaitPoint()
    }

    func disableTiering(of topic: String) throws {
        try retry("\(topic) leaves tiering") { session in
            let (exit, deadline) = (TieringExit(of: topic, session), nowMs + 60_000)
            guard try exit.isTiered else { return }
            try exit.run { progress in
                guard nowMs < deadline else { throw Failure(description: "\(progress)") }
                try session.pause()
            }
        }
    }

    /// Runs `topic restore --positions`.
    /// - Returns: its warnings.
    @discardableResult
    func restore(
        _ topic: String, as name: String? = nil, at time: Int64? = nil, diesAt: Instant = .distantFuture
    ) throws -> [String] {
        try command(diesAt: diesAt) { session in
            var restore = try TopicRestore(
                of: topic, as: name ?? topic, at: time, from: RestorePoints(session))
            let warnings: [String] = try restore.includePositions()
            return warnings + (try restore.run(progress: { _ in }, didSkip: { _ in })).map { "\($0): \($1)" }
        }
    }

    func points() throws -> [RestorePoints.Point] {
        try retry("points are listed") { try RestorePoints($0).list() }
    }
}
