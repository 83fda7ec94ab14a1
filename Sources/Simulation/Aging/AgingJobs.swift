import Admin
import Client
import Messages
import Metadata
import Records
import Vocabulary
import Wire

/// Short-lived clients, and the time at which each ended.
final class AgingJobs {
    struct Producer {
        let id: Int64
        let batch: [UInt8]
        let endedMs: Int64
        let offsets: [String: Int64]
    }

    /// Each has one partition.
    static let topics: [String] = ["events", "state", "tiered"]
    /// Every record has a timestamp that is older than the producers' expiry.
    static let recordAgeMs: Int64 = 2 * AgingOptions.dayMs

    private(set) var producers: [Producer] = []
    private(set) var groups: [String: Int64] = [:]
    /// What each group has committed in the first topic.
    private(set) var positions: [String: Int64] = [:]
    private(set) var transactionalIDs: [String: Int64] = [:]
    private unowned let cluster: Cluster

    private var world: World { cluster.world }

    init(cluster: Cluster) { self.cluster = cluster }

    // MARK: - Producers

    func runProducer() {
        let response = CommandSession.require("a producer gets an id", in: cluster) {
            try Self.call(InitProducerIdRequest(transactionalId: nil), to: .any, version: 2, $0)
        }
        guard let id = response?.producerId else { return }
        var builder = BatchBuilder()
        (builder.producerID, builder.producerEpoch, builder.baseSequence) = (id, 0, 0)
        // Compaction keeps a batch header for each leader epoch. Among tiny records, those would decide the dirty ratio.
        builder.append(
            timestamp: world.wallClockMs - Self.recordAgeMs, key: [UInt8(producers.count % 20)],
            value: world.workload.once(in: 4) ? nil : [UInt8](repeating: 7, count: 4000))
        let batch: [UInt8] = builder.finish()
        producers.append(
            Producer(id: id, batch: batch, endedMs: world.wallClockMs, offsets: write(batch, to: Self.topics))
        )
    }

    /// Repeats the oldest batch whose producer cannot have expired.
    func retryLate() {
        let cutoff: Int64 = world.wallClockMs - AgingOptions.dayMs + AgingOptions.stepMs / 2
        guard let producer = producers.first(where: { $0.endedMs > cutoff }),
            case let offsets = write(producer.batch, to: Self.topics), offsets != producer.offsets
        else { return }
        world.fail(
            "a late retry is stored once", "producer \(producer.id): \(producer.offsets), then \(offsets)")
    }

    /// - Returns: the batch's offset in each topic.
    @discardableResult
    func write(_ batch: [UInt8], to topics: [String]) -> [String: Int64] {
        var offsets: [String: Int64] = [:]
        CommandSession.require("a producer is served", in: cluster) { session in
            for topic in topics where offsets[topic] == nil {
                let request = ProduceRequest(topic: topic, batches: [(0, batch)], timeoutMs: 2000)
                let leader: BrokerID = cluster.state(of: topic)?.leader ?? .none
                offsets[topic] = try Self.call(request, to: .broker(leader), version: 9, session)
                    .responses.first?.partitionResponses.first?.baseOffset
            }
        }
        return offsets
    }

    // MARK: - Coordinators

    func runGroups(day: Int) {
        for (kind, visit) in [("classic", Self.visitClassic), ("consumer", Self.visitConsumer)] {
            let id: String = "\(kind)-\(day)"
            let position: Int64 = producers.last?.offsets["events"] ?? 0
            positions[id] = position
            CommandSession.require("a group commits", in: cluster) {
                let topic = OffsetCommitRequest.OffsetCommitRequestTopic(
                    name: "events", partitions: [.init(committedOffset: position)])
                try Self.call(
                    OffsetCommitRequest(groupId: id, topics: [topic]), to: .group(id.exact), version: 8, $0)
            }
            CommandSession.require("a member joins and leaves", in: cluster) { try visit(id, $0) }
            groups[id] = world.wallClockMs
        }
        let name: String = "job-\(day)"
        CommandSession.require("a transactional producer starts", in: cluster) {
            let request = InitProducerIdRequest(transactionalId: name, transactionTimeoutMs: 60_000)
            try Self.call(request, to: .transaction(name.exact), version: 2, $0)
        }
        transactionalIDs[name] = world.wallClockMs
        CommandSession.require("a share group is created and deleted", in: cluster) {
            let offsets = [(TopicPartition(topic: "events", partition: 0), Int64(0))]
            try ClientError.check(
                GroupOperations($0).setOffsets(ofShareGroup: name, to: offsets)?.code.rawValue ?? 0)
            try ClientError.check(GroupOperations($0).delete(name).rawValue)
        }
    }

    private static func visitClassic(_ id: String, _ session: CommandSession) throws {
        let request = JoinGroupRequest(
            groupId: id, sessionTimeoutMs: 6000, rebalanceTimeoutMs: 1000, protocolType: "consumer",
            protocols: [.init(name: "range")])
        let member: String = try call(request, to: .group(id.exact), version: 3, session).memberId
        try call(LeaveGroupRequest(groupId: id, memberId: member), to: .group(id.exact), version: 1, session)
    }

    private static func visitConsumer(_ id: String, _ session: CommandSession) throws {
        for epoch: Int32 in [0, -1] {
            let request = ConsumerGroupHeartbeatRequest(
                groupId: id, memberId: "member", memberEpoch: epoch, rebalanceTimeoutMs: 1000,
                subscribedTopicNames: ["events"], topicPartitions: [])
            try call(request, to: .group(id.exact), version: 1, session)
        }
    }

    /// - Throws: any error in the response.
    @discardableResult
    private static func call<Request: RequestMessage>(
        _ request: Request, to route: AdminRoute, version: Int16, _ session: CommandSession
    ) throws -> Request.Response {
        let response = try session.call(request, to: route, versionMin: version, versionMax: version)
        for code in response.errors(in: version...version).map(\.rawValue).sorted() {
            try ClientError.check(code)
        }
        return response
    }
}
