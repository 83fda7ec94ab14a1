import Admin
import Client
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
        do {
            try await Needletail.run(until: shutdown, { try await self.startAtOldest() }).get()
        } catch is CancellationError { return }
        try await QueueWorker(configuration, topic: topic, group: group, concurrency: concurrency).run(
            handler, until: shutdown)
    }

    /// By default, a new share group would skip the tasks that were enqueued before its first fetch.
    private func startAtOldest() async throws {
        let name = "share.auto.offset.reset"
        try await Admin(configuration).run(about: group) {
            [group, topic, logger = configuration.logger] connection in
            func isSet(in configs: [DescribeConfigsResponse.DescribeConfigsResourceResult]) -> Bool {
                // 8 is the source of a group's own values.
                configs.contains { $0.name == name && $0.configSource == 8 }
            }
            func isSet(at route: AdminRoute) throws -> Bool {
                isSet(in: try connection.configs(AdminRequests.groupResource, group, from: route))
            }
            // Another worker may just have set it. A broker that is down must not stop the workers of an old queue.
            func checkRespondingBrokers() throws {
                let call = MessageCall(AdminRequests.describeConfigs(AdminRequests.groupResource, [group]))
                let results = try connection.exchange(
                    connection.runningBrokers.map { (call, .broker($0)) }, withinMs: 2000)
                for case .success(let response) in results
                where !isSet(in: response.results.flatMap(\.configs)) {
                    throw ClientError.timedOut
                }
            }
            do {
                if try isSet(at: .controller) { return try connection.retrying(checkRespondingBrokers) }
                try connection.alter(AdminRequests.alterGroupConfigs(group, set: [(name, "earliest")]))
                try connection.retrying {
                    guard try connection.runningBrokers.allSatisfy({ try isSet(at: .broker($0)) }) else {
                        throw ClientError.timedOut
                    }
                }
                logger.notice(
                    "Set a new queue to start at its oldest task. Without a dead-letter topic, tasks that keep failing are dropped; 'needletail queue create' adds one.",
                    metadata: ["topic": "\(topic)"])
            } catch let error
                where NeedletailError(error).code == Int(ErrorCode.groupAuthorizationFailed.rawValue)
            {
                let results = try GroupOperations(connection).partitions(ofShareGroups: [group])
                let known = (try? results[group.exact]?.get()) ?? []
                guard known.contains(where: { $0.place.topic == topic && $0.startOffset != nil }) else {
                    throw NeedletailError(
                        error,
                        about:
                            "cannot make the group start at the oldest task; run 'needletail queue create' first"
                    )
                }
            }
        }
    }
}
