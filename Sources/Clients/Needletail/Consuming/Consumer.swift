import Client
import ClientSessions
import ClientSockets
import Logging
import Synchronization
import Vocabulary

/// Reads topics, alone or as a member of a consumer group. It retries through outages, and logs them.
///
/// One task at a time reads. With ``run(_:)``, a record counts as processed when its handler returns. In a loop, it does
/// when the same loop asks for the next one, so an operator that reads ahead, such as `buffer`, is not safe. Until then, the
/// record is not committed automatically, and its partition does not move to another member.
///
/// After a log truncation, the consumer warns and reads the offsets again. Before it acts on a truncation or on a
/// position outside the log, it takes up to 10 s to confirm that it has asked the current leader. A running consumer
/// also reads the records that one unclean election removed and a second brought back. One that starts from a committed
/// offset may skip them, because a commit holds only one leader epoch; it warns if the log contradicts that epoch.
public final class Consumer: AsyncSequence, Sendable {
    /// Ends when the consumer is closed, and throws `CancellationError` when the task is cancelled.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let consumer: Consumer
        fileprivate var belongsToRun: Bool = false

        /// Waits for the next record.
        public func next(isolation actor: isolated (any Actor)?) async throws -> ConsumerRecord? {
            if !belongsToRun {
                try consumer.requireNoRun()
                consumer.isLoopLast.store(true, ordering: .relaxed)
            }
            var obstacle = Obstacle.closed
            if let record = try consumer.readOne(&obstacle) { return record }
            return try await consumer.readOne(after: obstacle, isolation: actor)
        }
    }

    /// Why a read has returned no record.
    private enum Obstacle {
        case empty(arrival: Promise<Void>)
        indirect case rebalance(Rebalance)
        case closed
    }

    private static let closeMs: Int64 = 5000

    let acceptsTransactions: Bool
    private let thread: SessionThread<ConsumerSession>
    private let reporter: SessionReporter
    private let options: Options
    private let requestTimeout: Duration
    private let isShuttingDown: Atomic<Bool> = Atomic(false)
    private let isRunning: Atomic<Bool> = Atomic(false)
    /// The task that has last called ``run(_:)``, in which its handler runs.
    private let handlerTask: Atomic<UInt64> = Atomic(0)
    /// Whether a loop has read since the last poll.
    private let isLoopLast: Atomic<Bool> = Atomic(false)
    /// Set during `run(concurrency:_:)`. It changes only under the thread's lock.
    private let handlers: Mutex<HandlerPool?> = Mutex(nil)
    private var isConcurrent: Bool { handlers.withLock { $0 != nil } }

    /// Starts reading in the background. Without a group, it reads all partitions and commits nothing.
    public convenience init(
        _ configuration: ClientConfiguration, topics: [String], group: String? = nil,
        options: Options = Options()
    ) throws {
        try require(!topics.isEmpty, "a consumer needs a topic")
        try Self.check(topics)
        try self.init(configuration, options.settings(topics: topics, group: group), options)
    }

    /// Reads the partitions that the application chooses. It does not join the group, which only stores its offsets.
    public convenience init(
        _ configuration: ClientConfiguration, partitions: [Partition], group: String? = nil,
        options: Options = Options()
    ) throws {
        try self.init(configuration, options.settings(topics: [], group: group), options)
        try assign(partitions)
    }

    private init(_ configuration: ClientConfiguration, _ settings: ConsumerSettings, _ options: Options)
        throws
    {
        let access = try ClusterAccess(configuration)
        (self.options, requestTimeout) = (options, configuration.requestTimeout)
        acceptsTransactions = settings.group?.commitsAutomatically == false
        reporter = SessionReporter(configuration, labels: ["group": settings.group?.name])
        thread = try SessionThread(
            "nt-consumer", ConsumerSession(cluster: access.settings, settings, at: now()), tls: access.tls,
            reporter: reporter,
            close: { $0.close(by: now().adding(milliseconds: Self.closeMs)) })
    }

    deinit { thread.abandon() }

    /// Commits the processed records and leaves the group, within five seconds.
    ///
    /// It does not wait for a record that another task is processing, so a new owner may get that record meanwhile.
    /// ``shutDownGracefully()`` waits.
    public func close() async { await thread.closeAndWait() }

    // MARK: - Reading

    /// Passes each record to `handler`, until the consumer is closed or shut down.
    ///
    /// If the handler throws or the task is cancelled, so does this call. The record then stays uncommitted, and the next
    /// read returns it again.
    public nonisolated(nonsending) func run(
        _ handler: nonisolated(nonsending) (ConsumerRecord) async throws -> Void
    ) async throws {
        try require(
            !isRunning.exchange(true, ordering: .acquiring), "another task is reading from the consumer")
        defer { isRunning.store(false, ordering: .releasing) }
        handlerTask.store(currentTaskID(), ordering: .relaxed)
        changeReader()
        do {
            let records = AsyncIterator(consumer: self, belongsToRun: true)
            while let record = try await records.next(isolation: #isolation) { try await handler(record) }
        } catch {
            thread.update { session, _ in session.partitions.returnUnconfirmed() }
            throw error
        }
    }

    /// Like ``run(_:)``, with up to `concurrency` handlers at once.
    ///
    /// Records with the same partition and key are handled one after another, in order. Those without a key have no
    /// order. A record is committed only when all earlier ones of its partition are processed too, also by ``commit()``.
    /// It reads ahead by up to twice `concurrency`, and a pause does not stop those records. A rebalance and a graceful
    /// shutdown wait for them. With `onRebalance`, all partitions wait, and otherwise only those that move.
    ///
    /// If a handler throws, this call throws once the running handlers and the earlier records of that partition have
    /// finished. The next read continues at each partition's first unfinished record, so it can repeat up to about 10,000
    /// finished ones.
    public func run(concurrency: Int, _ handler: @escaping @Sendable (ConsumerRecord) async throws -> Void)
        async throws
    {
        try require((1...10_000).contains(concurrency), "concurrency must be from 1 to 10,000")
        try require(
            !isRunning.exchange(true, ordering: .acquiring), "another task is reading from the consumer")
        defer { isRunning.store(false, ordering: .releasing) }
        try Task.checkCancellation()
        changeReader()
        let pool = try thread.withLock { session, _ in
            try require(!session.hasWaiter, "another task is reading from the consumer")
            let pool: HandlerPool = HandlerPool(thread, session.partitions, concurrency: concurrency, handler)
            handlers.withLock { $0 = pool }
            return pool
        }
        defer {
            thread.update { _, _ in handlers.withLock { $0.take() }?.end() }
        }
        try await pool.run(warningAfter: options.processingTimeout, reporter) { [self] group in
            while true {
                guard
                    let obstacle = try await read(
                        atMost: pool.waitForRoom(), confirms: false, { pool.add($0) })
                else {
                    pool.startHandlers(in: &group)
                    continue
                }
                if case .empty = obstacle {} else { try await pool.waitForHandlers() }
                guard try await pass(obstacle, by: nil) else { return }
            }
        }
    }

    /// Lets the reading task finish its records. Its next read closes the consumer, which ends ``run(_:)`` and loops.
    /// Before that, `onRebalance` gets `revoked`, and can commit.
    public func shutDownGracefully() {
        isShuttingDown.store(true, ordering: .relaxed)
        thread.update { session, _ in session.endWait(at: now()) }
    }

    /// All iterators share one position. A consumer cannot tell whether the last loop threw or used `break`, so a new
    /// one starts with that loop's last record, unless ``markProcessed()``, a commit or a seek has followed it.
    public func makeAsyncIterator() -> AsyncIterator {
        if !isRunning.load(ordering: .relaxed) { changeReader() }
        return AsyncIterator(consumer: self)
    }

    /// Counts the records that a loop or a poll has returned as processed, without reading more. Call it before you
    /// leave a loop with `break`, or to skip the record on which one threw.
    public func markProcessed() throws {
        try requireNoRun()
        thread.update { session, _ in session.partitions.confirm() }
    }

    private func changeReader() { thread.update { session, _ in session.partitions.changeReader() } }

    /// Waits for records, and returns those of one partition that have arrived.
    ///
    /// The next poll counts them as processed. After a failure, seek back to the failed record, or use ``run(_:)``.
    /// - Returns: no records if the timeout ends first.
    /// - Throws: `closed` after a close or a graceful shutdown.
    public func poll(maximumCount: Int = 500, timeout: Duration? = nil) async throws -> [ConsumerRecord] {
        try requireNoRun()
        try require(maximumCount > 0, "maximumCount must be positive")
        let deadline = try timeout.map {
            ContinuousClock.now
                + .milliseconds(try Swift.max(.zero, $0).milliseconds(of: "timeout", atLeast: 0))
        }
        if isLoopLast.exchange(false, ordering: .relaxed) { changeReader() }
        var records: [ConsumerRecord] = []
        while let obstacle = try read(atMost: maximumCount, { records.append($0) }) {
            let isLate = deadline.map { $0 <= .now } ?? false
            guard try await pass(obstacle, by: deadline) else { throw NeedletailError.closed }
            if isLate { break }
        }
        return records
    }

    private func requireNoRun() throws {
        try require(!isRunning.load(ordering: .relaxed), "another task is reading from the consumer")
    }

    /// In an async function, the closures of a read would be allocated for each record.
    @inline(never)
    private func readOne(_ obstacle: inout Obstacle) throws -> ConsumerRecord? {
        try withUnsafeTemporaryAllocation(of: ConsumerRecord.self, capacity: 1) { slot in
            guard let found = try read(atMost: 1, { slot.initializeElement(at: 0, to: $0) }) else {
                return slot.moveElement(from: 0)
            }
            obstacle = found
            return nil
        }
    }

    @inline(never)
    private func readOne(after first: Obstacle, isolation actor: isolated (any Actor)?) async throws
        -> ConsumerRecord?
    {
        var obstacle = first
        while try await pass(obstacle, by: nil) {
            if let record = try readOne(&obstacle) { return record }
        }
        return nil
    }

    /// Returns the next records.
    /// - Parameter confirms: marks the last ones as processed.
    @inline(__always)
    private func read(atMost count: Int, confirms: Bool = true, _ accept: (consuming ConsumerRecord) -> Void)
        throws -> Obstacle?
    {
        // First, because a cancelled task may not have processed its last record.
        try Task.checkCancellation()
        var needsStep = false
        defer { if needsStep { thread.wake() } }
        return try thread.withLock { session, deferred in
            if session.isClosing { return .closed }
            try require(!session.hasWaiter, "another task is reading from the consumer")
            let (partitions, time) = (session.partitions, now())
            defer { needsStep = partitions.takeNeedForStep() }
            if confirms { partitions.confirm() }
            if isShuttingDown.load(ordering: .relaxed) {
                partitions.announceShutdown()
                return partitions.nextRebalance().map { .rebalance(Rebalance($0)) } ?? .closed
            }
            if session.hasFailures, let failure = session.takeFailures().first { throw failure }
            var room = options.bufferBytes
            let found = try session.read(atMost: count, at: time) { record, payload, place, serial in
                guard room > 0 else { return false }
                let copy = ConsumerRecord(record, in: payload, of: Partition(place), serial: serial)
                if count > 1 { room -= copy.byteCount }
                accept(copy)
                return true
            }
            if found > 0 { return nil }
            if let event = partitions.nextRebalance() { return .rebalance(Rebalance(event)) }
            let arrival = Promise<Void>()
            session.wait(then: deferred.signal(arrival))
            return .empty(arrival: arrival)
        }
    }

    /// - Returns: false if the consumer is closed.
    private func pass(_ obstacle: Obstacle, by deadline: ContinuousClock.Instant?) async throws -> Bool {
        switch obstacle {
        case .closed:
            await close()
            return false
        case .rebalance(let event):
            try await options.onRebalance?(self, event)
            thread.update { session, _ in session.partitions.finishRebalance() }
        case .empty(let arrival):
            defer { thread.read { $0.endWait(at: now()) } }
            if deadline == nil { try await arrival.value() }
            if let deadline, deadline > .now { try await arrival.value(by: deadline) }
        }
        return true
    }

    // MARK: - Positions

    /// Commits all records that the consumer has returned, and the positions of its seeks.
    /// During ``run(_:)``, only a call from the handler's task includes its record. In ``run(concurrency:_:)``, no call
    /// includes an unfinished record, and a seek past one is left to a later commit.
    /// - Throws: `conflict` if some of their partitions have moved to another member, or the coordinator does not know
    ///   their topic. The others are committed.
    public func commit() async throws {
        try await resolveSeeks()
        try await commit(checkpoints: nil)
    }

    /// Commits this record and all before it in its partition, whether they are processed or not. To process records
    /// in parallel, use ``run(concurrency:_:)``, which refuses this call. Only a seek moves the committed offset back.
    /// - Throws: `conflict` if the partition has moved since the record was read, or its topic is unknown.
    public func commit(_ record: ConsumerRecord) async throws {
        try require(record.checkpoint != nil, "the record does not come from a consumer")
        try requireNoConcurrentRun("commit(record)")
        try await commit(checkpoints: record.checkpoint.map { [record.partition.place: $0] })
    }

    private func commit(checkpoints: Checkpoints?) async throws {
        defer { extendLifetime(self) }
        let isHandler: Bool = handlerTask.load(ordering: .relaxed) == currentTaskID()
        try await thread.start { session, finish in
            let includesHeld: Bool = !isConcurrent && (isHandler || !isRunning.load(ordering: .relaxed))
            session.commit(checkpoints, includesHeld: includesHeld, at: now(), then: finish)
        }.value()
    }

    func requireNoConcurrentRun(_ call: String) throws {
        try require(
            !isConcurrent,
            "during run(concurrency:), \(call) would commit records whose handlers have not finished")
    }

    /// The partitions that this consumer reads now.
    public var assignment: Set<Partition> {
        Set(thread.read { $0.isClosing ? [] : $0.partitions.places }.map(Partition.init))
    }

    /// Replaces the partitions of a consumer that was created with `partitions`. Those that stay keep their positions.
    /// Until the next read, ``commit()`` still includes the partition of the last read.
    public func assign(_ partitions: some Sequence<Partition>) throws {
        let places = Set(partitions.map(\.place))
        try require(
            thread.read { $0.settings.topics.isEmpty }, "a consumer of whole topics cannot assign partitions")
        try require(places.allSatisfy { $0.partition >= 0 }, "a partition must not be negative")
        try Self.check(places.map(\.topic))
        thread.update { session, _ in session.assign(places) }
    }

    /// The offset at which a partition continues. Nil if it is not assigned, or the offset is still being looked up.
    public func position(of partition: Partition) -> Int64? {
        thread.read { $0.partitions.position(of: partition.place)?.offset }
    }

    /// Continues a partition at another position.
    ///
    /// To make the seek apply to the partition's next owner, call ``commit()`` after it. That throws `conflict` if the
    /// partition has moved first. If `onRebalance` repeats a seek in a moved partition, the commit stops throwing for
    /// it, so that the event can finish. With automatic commits, the consumer logs a warning when it gives up a
    /// partition whose seek is not committed.
    ///
    /// A seek in a partition that this member has never had waits for its assignment, and ``commit()`` leaves it out.
    /// A seek may reconnect to the broker, to end the fetch in progress.
    ///
    /// With ``run(concurrency:_:)``, a handler may seek to retry or skip its record, and the caller to do so with a
    /// failed one. Such a seek has no effect while an earlier record is to be returned again; both records are then
    /// returned again. A seek past an unfinished record is committed only after that record has finished.
    public func seek(_ partition: Partition, to position: Position) throws {
        try require(
            thread.read { $0.topics.contains(partition.topic) } && partition.index >= 0,
            "the consumer does not read \(partition)")
        thread.update { session, _ in
            let seek = handlers.withLock { $0 }?.seek ?? session.partitions.seek
            seek(partition.place, position.start)
            _ = session.takeFailures()
        }
    }

    /// Returns no records of these partitions until they are resumed, also after a rebalance.
    public func pause(_ partitions: some Sequence<Partition>) { setPaused(true, partitions.map(\.place)) }

    /// Continues paused partitions after their last returned record. It may reconnect, to end the fetch in progress.
    public func resume(_ partitions: some Sequence<Partition>) { setPaused(false, partitions.map(\.place)) }

    private func setPaused(_ isPaused: Bool, _ places: [TopicPartition]) {
        thread.update { session, _ in session.partitions.setPaused(isPaused, places) }
    }

    /// Waits until the offsets of positions such as `latest` are known.
    private func resolveSeeks() async throws {
        let deadline = ContinuousClock.now + requestTimeout
        while let place = thread.read({
            $0.isClosing || $0.settings.group == nil ? nil : $0.unresolvedSeek
        }) {
            guard ContinuousClock.now < deadline else {
                throw NeedletailError(
                    .unavailable, "\(place): cannot look up the offset of the seek; nothing was committed")
            }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    private static func check(_ topics: [String]) throws {
        for topic in topics { try require(TopicName.problem(topic) == nil, TopicName.problem(topic) ?? "") }
    }

    // MARK: - Transactions

    func offsetsForTransaction() async throws -> ConsumedOffsets {
        try await resolveSeeks()
        return try thread.withLock { session, _ in try session.offsetsForTransaction() }
    }

    func didEndTransaction(_ offsets: ConsumedOffsets?, isCommitted: Bool) {
        thread.update { session, _ in session.didEndTransaction(offsets, isCommitted: isCommitted) }
    }
}
