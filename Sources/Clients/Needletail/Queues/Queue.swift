import Admin
import Client
import ClientSessions
import ClientSockets
import Logging
import Messages
import Records
import Vocabulary

/// A task queue: a topic that a share group works on (KIP-932). Each task runs at least once.
///
/// `needletail queue create` sets one up with retry delays and a dead-letter topic.
public final class Queue: Sendable {
    /// One attempt at a task.
    public struct Delivery: Sendable {
        /// The task.
        public let record: ConsumerRecord
        /// 1 for the first delivery.
        public let attempt: Int

        /// Creates a delivery, for the tests of a handler.
        public init(record: ConsumerRecord, attempt: Int = 1) {
            (self.record, self.attempt) = (record, attempt)
        }
    }

    /// A handler throws this to give a task up without further attempts.
    public struct Rejection: Error {
        /// Creates the error.
        public init() {}
    }

    private let configuration: ClientConfiguration
    private let topic: String
    private let group: String
    private let producer: Producer
    private let shutdown: Promise<Void> = Promise()

    /// Connects in the background. The default group has the topic's name.
    public init(_ configuration: ClientConfiguration, topic: String, group: String? = nil) throws {
        try require(TopicName.problem(topic) == nil, TopicName.problem(topic) ?? "")
        try require(name: group ?? topic, of: "a group's name")
        var options = Producer.Options()
        options.linger = .zero
        (self.configuration, self.topic, self.group, producer) = (
            configuration, topic, group ?? topic, try Producer(configuration, options: options)
        )
    }

    /// Closes the connections of `enqueue`. A worker runs until its task is cancelled.
    public func close() async { try? await producer.close() }

    /// Adds a task, and waits until it is stored.
    ///
    /// No worker gets it before `deliverAt`, a Unix time in milliseconds. Kafka ignores that time.
    @discardableResult
    public func enqueue(
        _ value: [UInt8], key: [UInt8]? = nil, headers: [RecordHeader] = [], deliverAt: Int64? = nil
    ) async throws -> DeliveryReceipt {
        try require(
            (0..<1_000_000_000_000_000_000).contains(deliverAt ?? 0),
            "deliverAt must be a Unix time in milliseconds")
        let schedule = deliverAt.map {
            [
                RecordHeader(
                    name: String(decoding: DeliverySchedule.header, as: UTF8.self), value: Array("\($0)".utf8)
                )
            ]
        }
        return try await producer.send(
            ProducerRecord(topic: topic, key: key, value: value, headers: headers + (schedule ?? [])))
    }

    /// Adds a task that is due after a delay.
    @discardableResult
    public func enqueue(
        _ value: [UInt8], key: [UInt8]? = nil, headers: [RecordHeader] = [], after delay: Duration
    ) async throws -> DeliveryReceipt {
        try await enqueue(value, key: key, headers: headers, deliverAt: Self.time(after: delay))
    }

    static func time(after delay: Duration) -> Int64 {
        wallClock().milliseconds + Int64(min(1e18, max(0, delay / .milliseconds(1))).rounded(.up))
    }

    /// Makes this queue's workers fetch no more tasks, finish those that are running, and return.
    public func shutDownGracefully() { shutdown.succeed(()) }

    /// Runs `handler` for each task, and renews the task's lock meanwhile. It returns once the handlers have ended after
    /// ``shutDownGracefully()``, or after its own task was cancelled, which cancels them too.
    ///
    /// A handler that returns completes its task. If it throws, the task is retried up to the group's delivery limit.
    /// A handler is cancelled when its lock is lost, because another worker then gets the task. A cancelled handler
    /// that has not finished its task must throw.
    public func work(concurrency: Int = 1, _ handler: @escaping @Sendable (Delivery) async throws -> Void)
        async throws
    {
        try require((1...10_000).contains(concurrency), "concurrency must be from 1 to 10,000")
        let settings: ShareClient.Settings
        do {
            settings = try await Needletail.run(until: shutdown, { try await self.startAtOldest() }).get()
        } catch is CancellationError { return }
        try await QueueWorker(configuration, settings, concurrency: concurrency).run(
            handler, until: shutdown)
    }

    /// By default, a new share group would skip the tasks that were enqueued before its first fetch.
    private func startAtOldest() async throws -> ShareClient.Settings {
        try await Admin(configuration).run(about: group) {
            [group, topic, logger = configuration.logger] connection in
            var settings = ShareClient.Settings(group: group, memberID: randomID(), topics: [topic])
            var lacksSetting = false
            settings.awaitsStartSetting = true
            do {
                let configs = try connection.configs(AdminRequests.groupResource, group, from: .controller)
                if QueueStartCheck.isSet(in: configs) { return settings }
                lacksSetting = true
                try connection.alter(
                    AdminRequests.alterGroupConfigs(group, set: [(QueueStartCheck.setting, "earliest")]))
                logger.notice(
                    "Set a new queue to start at its oldest task. Without a dead-letter topic, tasks that keep failing are dropped; 'needletail queue create' adds one.",
                    metadata: ["topic": "\(topic)"])
            } catch let error
                where NeedletailError(error).code == Int(ErrorCode.groupAuthorizationFailed.rawValue)
            {
                settings.awaitsStartSetting = false
                let results = try GroupOperations(connection).partitions(ofShareGroups: [group])
                let known = ((try? results[group.exact]?.get()) ?? []).filter { $0.place.topic == topic }
                guard known.contains(where: { $0.startOffset != nil }) else {
                    throw NeedletailError(
                        error,
                        about:
                            "cannot make the group start at the oldest task; run 'needletail queue create' first"
                    )
                }
                let count = try connection.refresh(topics: [topic]).topics[topic]?.partitions.count ?? 0
                let risk = try QueueStartRisk(known, partitionCount: count, lacksSetting: lacksSetting) {
                    try OffsetOperations(connection).nonEmpty($0)
                }
                if case .certain(let place) = risk {
                    throw NeedletailError(
                        error,
                        about:
                            "the group would skip the tasks in \(place), where it has no start offset; set its share.auto.offset.reset to earliest"
                    )
                }
                if risk == .possible {
                    logger.warning(
                        "A partition without a start offset may skip its first tasks, unless the group's share.auto.offset.reset is earliest.",
                        metadata: ["topic": "\(topic)"])
                }
            }
            return settings
        }
    }
}
