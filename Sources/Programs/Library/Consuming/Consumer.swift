import Admin
import Client
import Vocabulary

/// Reads topics, alone or as a member of a consumer group. It retries through outages, and logs them.
///
/// One task at a time reads. A record counts as processed when that task asks for the next one. Until then it is
/// not committed automatically, and its partition does not move to another member. An operator that
/// reads ahead, such as `buffer`, defeats that.
public final class Consumer: AsyncSequence, Sendable {
    /// How a group divides its partitions.
    public struct GroupProtocol: Hashable, Sendable {
        fileprivate let isClassic: Bool

        /// The broker moves only the partitions that must move (KIP-848). Needs Needletail or Kafka 4.0.
        public static let consumer: GroupProtocol = GroupProtocol(isClassic: false)
        /// The members use the range assignor.
        public static let classic: GroupProtocol = GroupProtocol(isClassic: true)
    }

    /// Where reading starts, and how offsets are committed.
    public struct Options: Sendable {
        /// For partitions without a committed offset. One that is added later starts at its oldest record.
        public var start: Position = .earliest
        /// Hides the records of open and aborted transactions (`read_committed`).
        public var readsCommitted: Bool = true
        /// Commits the processed records every second, before a partition moves, and in ``Consumer/close()``.
        public var commitsAutomatically: Bool = true
        /// If the next offset is no longer in the log, warns and continues at the oldest record. Otherwise reads throw
        /// `notFound` until a seek.
        public var continuesAfterDeletedRecords: Bool = true
        /// The group's protocol.
        public var groupProtocol: GroupProtocol = .consumer
        /// A member that does not read for so long leaves its group, until it reads again.
        public var processingTimeout: Duration = .seconds(300)
        /// After this time, a classic group removes a member that has crashed.
        public var sessionTimeout: Duration = .seconds(45)

        /// Creates the defaults.
        public init() {}
    }

    /// Ends when the consumer is closed, and throws `CancellationError` when the task is cancelled.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let consumer: Consumer

        /// Waits for the next record.
        public func next(isolation actor: isolated (any Actor)?) async throws -> ConsumerRecord? {
            while true {
                switch try consumer.buffer.take(atMost: 1, { $0[$1.lowerBound] }) {
                case .records(let record): return record
                case .none(let arrival): try await arrival.value()
                case .closed: return nil
                }
            }
        }
    }

    private static let moved: NeedletailError = NeedletailError(
        .conflict, "a partition with uncommitted records has moved to another member")

    private let buffer: RecordBuffer
    private let commits: Inbox<GroupThread.Commit>
    private let group: String?
    private let topics: Set<String>
    private let ends: [Promise<Void>]
    private let requestTimeout: Duration
    let acceptsTransactions: Bool

    /// Starts reading in the background. Without a group, it reads all partitions and commits nothing.
    public init(
        _ configuration: ClientConfiguration, topics: [String], group: String? = nil,
        options: Options = Options()
    ) throws {
        let access = try ClusterAccess(configuration)
        try require(!topics.isEmpty, "a consumer needs a topic")
        for topic in topics { try require(TopicName.problem(topic) == nil, TopicName.problem(topic) ?? "") }
        let subscription = try group.map { group in
            try require(name: group, of: "a group's name")
            var subscription = GroupSubscription(
                group: group, topics: Set(topics).sorted(),
                rebalanceTimeoutMs: try options.processingTimeout.milliseconds(of: "processingTimeout"))
            subscription.sessionTimeoutMs = try options.sessionTimeout.milliseconds(
                of: "sessionTimeout", atLeast: 100)
            return subscription
        }
        (self.group, self.topics, acceptsTransactions) = (
            group, Set(topics), group != nil && !options.commitsAutomatically
        )
        (commits, requestTimeout) = (try Inbox(), configuration.requestTimeout)
        buffer = try RecordBuffer(start: options.start.start, hasGroup: group != nil)
        var ends = [
            startThread("nt-consumer") { [buffer] in
                FetchThread(access, topics: topics, options, buffer).run()
            }
        ]
        if let subscription {
            ends.append(
                startThread("nt-group") { [buffer, commits] in
                    GroupThread(
                        access, subscription, isClassic: options.groupProtocol.isClassic,
                        commitsAutomatically: options.commitsAutomatically, buffer, commits
                    ).run()
                })
        }
        self.ends = ends
    }

    deinit { stop() }

    /// Commits the processed records and leaves the group, within five seconds.
    public func close() async {
        stop()
        for end in ends { try? await end.valueIgnoringCancellation() }
    }

    /// All iterators share one position.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(consumer: self) }

    /// Waits for records, and returns those of one partition that have arrived.
    /// - Returns: no records if the timeout ends first.
    public func poll(maximumCount: Int = 500, timeout: Duration? = nil) async throws -> [ConsumerRecord] {
        try require(maximumCount > 0, "maximumCount must be positive")
        let deadline = try timeout.map {
            ContinuousClock.now
                + .milliseconds(try Swift.max(.zero, $0).milliseconds(of: "timeout", atLeast: 0))
        }
        while true {
            switch try buffer.take(atMost: maximumCount, { Array($0[$1]) }) {
            case .records(let records): return records
            case .closed: throw NeedletailError.closed
            case .none(let arrival):
                if let deadline, deadline <= .now {
                    arrival.succeed(())
                    return []
                }
                if let deadline { try await arrival.value(by: deadline) } else { try await arrival.value() }
            }
        }
    }

    /// Commits all records that the consumer has returned, and the positions of its seeks.
    /// - Throws: `conflict` if some of their partitions have moved to another member. The others are committed.
    public func commit() async throws {
        try require(group != nil, "a consumer without a group cannot commit")
        if buffer.isClosed { throw NeedletailError.closed }
        defer { extendLifetime(self) }
        try await resolveSeeks()
        if case let positions = buffer.withPartitions({ $0.uncommitted(includesHeld: true) }),
            !positions.isEmpty
        {
            let promise = Promise<Void>()
            try commits.post((positions, promise))
            try await promise.value()
        }
        if buffer.withPartitions({ $0.takeLoss() }) { throw Self.moved }
    }

    /// The partitions that this consumer reads now.
    public var assignment: Set<Partition> { Set(buffer.withPartitions { $0.places }.map(Partition.init)) }

    /// Continues a partition at another position. If it is not assigned yet, that happens when it is.
    public func seek(_ partition: Partition, to position: Position) throws {
        try require(
            topics.contains(partition.topic) && partition.index >= 0,
            "the consumer does not read \(partition)")
        buffer.withPartitions { $0.seek(partition.place, to: position.start) }
        buffer.forgetFailure()
    }

    /// Returns no records of these partitions until they are resumed, also after a rebalance.
    public func pause(_ partitions: some Sequence<Partition>) {
        buffer.withPartitions { $0.setPaused(true, partitions.map(\.place)) }
    }

    /// Continues paused partitions after their last returned record.
    public func resume(_ partitions: some Sequence<Partition>) {
        buffer.withPartitions { $0.setPaused(false, partitions.map(\.place)) }
    }

    /// Waits until the fetcher has looked up the offsets of positions such as `latest`.
    func resolveSeeks() async throws {
        let deadline = ContinuousClock.now + requestTimeout
        while let place = buffer.withPartitions({ $0.unresolvedSeek }) {
            if buffer.isClosed { throw NeedletailError.closed }
            guard ContinuousClock.now < deadline else {
                throw NeedletailError(
                    .unavailable, "\(place): cannot look up the offset of the seek; nothing was committed")
            }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    private func stop() {
        buffer.close()
        commits.close()
    }

    // MARK: - Transactions

    func positionsForTransaction() throws -> (
        offsets: TransactionCoordination.GroupOffsets, positions: AssignedPartitions.Positions
    ) {
        try buffer.withPartitions { partitions in
            guard !partitions.hasDroppedUncommitted else {
                throw Self.moved
            }
            let positions = partitions.uncommitted(includesHeld: true)
            return (
                TransactionCoordination.GroupOffsets(
                    group: group ?? "", member: partitions.member, offsets: positions.mapValues(\.offset)),
                positions
            )
        }
    }

    func didCommit(_ positions: AssignedPartitions.Positions) {
        buffer.withPartitions { $0.didCommit($0.stillAssigned(positions)) }
    }

    func rewind() {
        buffer.withPartitions { $0.rewind() }
        commits.wakeup.signal()
    }
}
