import Admin
import Client
import Messages
import Vocabulary

/// Manages topics and groups. Calls run one after the other, and are retried while a broker fails over.
public final class Admin: Sendable {
    /// A partition's replicas and offsets.
    public struct PartitionInfo: Sendable {
        /// The partition.
        public let partition: Partition
        /// Nil while the partition is offline.
        public let leader: Int?
        /// The ids of the brokers that store it.
        public let replicas: [Int]
        /// The replicas that have all committed records.
        public let inSyncReplicas: [Int]
        /// From the log start to the high watermark. Nil if the leader does not respond.
        public let offsets: Range<Int64>?

        /// Creates a description, for the tests of an application.
        public init(
            partition: Partition, leader: Int?, replicas: [Int], inSyncReplicas: [Int], offsets: Range<Int64>?
        ) {
            (self.partition, self.leader, self.replicas) = (partition, leader, replicas)
            (self.inSyncReplicas, self.offsets) = (inSyncReplicas, offsets)
        }
    }

    private let inbox: Inbox<@Sendable (ThreadConnection) -> Void>
    private let end: Promise<Void>

    /// Connects in the background.
    public init(_ configuration: ClientConfiguration) throws {
        let access = try ClusterAccess(configuration)
        inbox = try Inbox()
        end = startThread("nt-admin") { [inbox] in
            let connection = ThreadConnection(access, wakeup: inbox.wakeup)
            while true {
                let isClosed = inbox.isClosed
                for job in inbox.take() { job(connection) }
                if isClosed { return }
                connection.idle()
            }
        }
    }

    deinit { inbox.close() }

    /// Fails the calls in progress, and closes the connections.
    public func close() async {
        inbox.close()
        try? await end.valueIgnoringCancellation()
    }

    /// Creates a topic. Nil stands for the broker's default.
    public func createTopic(
        _ topic: String, partitions: Int? = nil, replicationFactor: Int? = nil,
        configs: [String: String] = [:]
    ) async throws {
        try await run(about: topic, texts: configs.flatMap { [$0, $1] }) { connection in
            let request = AdminRequests.createTopics(
                [topic], partitions: Int32(clamping: partitions ?? -1),
                replicationFactor: Int16(clamping: replicationFactor ?? -1),
                configs: configs.map { ($0, $1) }, validateOnly: false)
            for result in try connection.call(request).topics {
                try ClientError.check(result.errorCode, result.errorMessage)
            }
            // Kafka responds before its brokers know the topic.
            for _ in 0..<5 {
                if try connection.refresh(topics: [topic]).topics[topic]?.error.isRetriable != true { break }
            }
        }
    }

    /// Deletes a topic with its records.
    public func deleteTopic(_ topic: String) async throws {
        try await run(about: topic) { connection in
            for result in try connection.call(AdminRequests.deleteTopics([topic]), versionMax: 5).responses {
                try ClientError.check(result.errorCode, result.errorMessage)
            }
        }
    }

    /// Returns the sorted names of all topics but the internal ones.
    public func topics() async throws -> [String] {
        try await run {
            try $0.refresh(topics: nil).sortedTopics.filter { !$1.isInternal && !$1.partitions.isEmpty }.map(
                \.name)
        }
    }

    /// Describes a topic's partitions.
    public func partitions(of topic: String) async throws -> [PartitionInfo] {
        try await run(about: topic) { connection in
            let (places, view, logs) = (
                try Self.places(of: topic, connection), connection.view, OffsetOperations(connection)
            )
            let starts = try logs.list(places, at: ListOffsetsRequest.earliest, retries: true)
                .compactMapValues { try? $0.get().offset }
            let ends = try logs.list(Array(starts.keys), at: ListOffsetsRequest.latest, retries: true)
                .compactMapValues { try? $0.get().offset }
            return zip(places, view.topics[topic]?.partitions ?? []).map { place, state in
                PartitionInfo(
                    partition: Partition(place),
                    leader: state.leader == .none ? nil : Int(state.leader.value),
                    replicas: state.replicas.map { Int($0) }, inSyncReplicas: state.isr.map { Int($0) },
                    offsets: ends[place].map { min(starts[place] ?? 0, $0)..<$0 })
            }
        }
    }

    /// Raises a topic's partition count, which moves keys to other partitions.
    public func increasePartitions(of topic: String, to count: Int) async throws {
        try await run(about: topic) { connection in
            for result in try connection.call(
                AdminRequests.createPartitions(topic, count: Int32(clamping: count))
            ).results { try ClientError.check(result.errorCode, result.errorMessage) }
        }
    }

    /// Returns a topic's configs, including the defaults.
    public func configs(ofTopic topic: String) async throws -> [String: String] {
        try await run(about: topic) { connection in
            try connection.configs(AdminRequests.topicResource, topic).reduce(into: [:]) {
                $0[$1.name] = $1.value
            }
        }
    }

    /// Sets some of a topic's configs, and returns others to their defaults.
    public func alterConfigs(ofTopic topic: String, set: [String: String] = [:], unset: [String] = [])
        async throws
    {
        try await run(texts: [topic] + unset + set.flatMap { [$0, $1] }) {
            try $0.alter(AdminRequests.alterTopicConfigs(topic, set: set.map { ($0, $1) }, delete: unset))
        }
    }

    /// Returns the sorted names of all consumer groups and share groups.
    public func groups() async throws -> [String] {
        try await run { connection in
            try connection.refresh(topics: [])
            return try GroupOperations(connection).list().map(\.id)
        }
    }

    /// Returns the offset that a consumer group reads next in each partition.
    public func committedOffsets(ofGroup group: String) async throws -> [Partition: Int64] {
        try await run(about: group) {
            try GroupOperations($0).committed(group).reduce(into: [:]) { $0[Partition($1.key)] = $1.value }
        }
    }

    /// Returns how many offsets a consumer group has yet to read in each partition of a topic.
    public func lag(ofGroup group: String, in topic: String) async throws -> [Partition: Int64] {
        try await run(about: group, texts: [topic]) { connection in
            let committed = try GroupOperations(connection).committed(group)
            return try OffsetOperations(connection).locate(.latest, in: Self.places(of: topic, connection))
                .reduce(into: [:]) { lags, log in
                    lags[Partition(log.place)] = OffsetOperations.lag(
                        committed: committed[log.place], start: log.start, end: log.end)
                }
        }
    }

    /// Moves a consumer group without members to a position, or to the nearest offset that each partition has.
    public func resetOffsets(ofGroup group: String, in topic: String, to position: Position) async throws {
        try await run(about: group, texts: [topic]) { connection in
            let logs = try OffsetOperations(connection).locate(
                position.value, in: Self.places(of: topic, connection))
            let offsets = Dictionary(
                uniqueKeysWithValues: logs.map { ($0.place, min(max($0.offset, $0.start), $0.end)) })
            for result in try GroupOperations(connection).commit(offsets, for: group) {
                try ClientError.check(result.error.rawValue)
            }
        }
    }

    /// Deletes a group without members, and its offsets.
    public func deleteGroup(_ group: String) async throws {
        try await run(about: group) { try ClientError.check(try GroupOperations($0).delete(group).rawValue) }
    }

    private static func places(of topic: String, _ connection: ThreadConnection) throws -> [TopicPartition] {
        let view = try connection.refresh(topics: [topic])
        try ClientError.check((view.topics[topic]?.error ?? .unknownTopicOrPartition).rawValue)
        return view.partitions(of: topic)
    }

    /// - Parameter texts: the request's other strings.
    func run<Value: Sendable>(
        about name: String? = nil, texts: [String] = [],
        _ body: @escaping @Sendable (ThreadConnection) throws -> Value
    ) async throws -> Value {
        for text in texts + [name ?? ""] where !text.isEmpty {
            try require(name: text, of: "a name or value")
        }
        try Task.checkCancellation()
        let promise = Promise<Value>()
        try inbox.post { [unowned inbox] connection in
            connection.checkCancellation = {
                if promise.isComplete || inbox.isClosed { throw NeedletailError.closed }
            }
            do { promise.succeed(try body(connection)) } catch {
                promise.fail(NeedletailError(error, about: name))
            }
        }
        defer { extendLifetime(self) }
        return try await promise.value()
    }
}
