import Client
import ClientSessions
import Logging
import Vocabulary

/// Runs the handlers of `Consumer.run(concurrency:_:)`. Its state is guarded by the lock of the consumer's thread.
final class HandlerPool: @unchecked Sendable {
    typealias Handler = @Sendable (ConsumerRecord) async throws -> Void
    typealias Group = ThrowingDiscardingTaskGroup<any Error>

    private struct Started: @unchecked Sendable {
        let job: ConcurrentRecords<ConsumerRecord>.Job
        let record: ConsumerRecord
        let pool: ObjectIdentifier
    }

    @TaskLocal private static var handled: Started?

    private let thread: SessionThread<ConsumerSession>
    private let handler: Handler
    private let records: ConcurrentRecords<ConsumerRecord>
    private let stop: Promise<Void> = Promise()
    private let partitions: AssignedPartitions
    /// That of `ConcurrentRecords.failed`.
    private var failure: (any Error)?
    /// After a failure, all handlers have returned without being cancelled.
    private var hasDrained: Bool = false
    /// By job. `isOld` is set by each check for slow handlers.
    private var running: [ObjectIdentifier: (partition: Partition, offset: Int64, isOld: Bool)] = [:]
    /// Completes when the next handler returns.
    private var progress: Promise<Void>?

    init(
        _ thread: SessionThread<ConsumerSession>, _ partitions: AssignedPartitions, concurrency: Int,
        _ handler: @escaping Handler
    ) {
        (self.thread, self.partitions, self.handler) = (thread, partitions, handler)
        records = ConcurrentRecords(partitions, concurrency: concurrency)
    }

    /// A handler's error cancels `read` once the other handlers have ended.
    func run(
        warningAfter limit: Duration, _ reporter: SessionReporter,
        _ read: @escaping @Sendable (inout Group) async throws -> Void
    ) async throws {
        let watch: Task<Void, any Error> = Task {
            while true {
                try await Task.sleep(for: min(max(limit, .seconds(1)), .seconds(86_400)))
                warnOfSlowHandlers(reporter)
            }
        }
        defer { watch.cancel() }
        let result: Result<Void, any Error> = await Needletail.run(until: stop) {
            try await withThrowingDiscardingTaskGroup { try await read(&$0) }
        }
        // The application may skip the failed record, and must not skip earlier ones that a cancellation has left.
        let (failure, isSkippable) = thread.read { _ in (self.failure, hasDrained) }
        if !isSkippable { try result.get() }
        if let failure { throw failure }
    }

    private func warnOfSlowHandlers(_ reporter: SessionReporter) {
        let slow: (partition: Partition, offset: Int64, isOld: Bool)? = thread.read { _ in
            defer { running = running.mapValues { ($0.partition, $0.offset, true) } }
            return running.values.filter(\.isOld).min { $0.offset < $1.offset }
        }
        guard let slow else { return }
        reporter.warn(
            "A handler has run for longer than processingTimeout. Later records of its partition are not committed until it returns.",
            ["partition": slow.partition, "offset": slow.offset])
    }

    /// Call under the lock, in the read that has returned the record.
    func add(_ record: ConsumerRecord) {
        guard let checkpoint = record.checkpoint else { return }
        records.add(record, key: record.key, in: record.partition.place, checkpoint: checkpoint)
    }

    /// Call under the lock.
    func seek(_ place: TopicPartition, to start: ReadStart) {
        records.seek(
            place, to: start, by: Self.handled.flatMap { $0.pool == ObjectIdentifier(self) ? $0.job : nil })
    }

    /// Call under the lock, after `run`.
    func end() { records.end() }

    func startHandlers(in group: inout Group) {
        while let first = thread.read(startNext) { group.addTask { await self.work(from: first) } }
        thread.read { _ in if records.hasBlocked { partitions.rotate() } }
    }

    /// - Returns: how many records to read.
    func waitForRoom() async throws -> Int {
        try await wait { $0.isClosing ? 1 : records.room > 0 && failure == nil ? records.room : nil }
    }

    func waitForHandlers() async throws { try await wait { _ in records.isRunning ? nil : () } }

    private func wait<Value: Sendable>(until result: (ConsumerSession) -> Value?) async throws -> Value {
        while true {
            let promise: Promise<Void> = Promise()
            let value: Value? = thread.read {
                progress = promise
                return result($0)
            }
            if let value { return value }
            try await promise.value()
        }
    }

    private func startNext(_ session: ConsumerSession) -> Started? {
        guard !session.isClosing, let job = records.start(), let record = job.record else { return nil }
        running[ObjectIdentifier(job)] = (record.partition, record.offset, false)
        return Started(job: job, record: record, pool: ObjectIdentifier(self))
    }

    /// A finished record makes at most one other ready, so each task needs only one successor.
    private func work(from first: Started) async {
        var next: Started? = first
        while let current = next {
            var thrown: (any Error)?
            do { try await Self.$handled.withValue(current) { try await handler(current.record) } } catch {
                thrown = error
            }
            // A cancelled handler may have returned early. The error that caused the cancellation is the one to throw.
            if Task.isCancelled { return stop.succeed(()) }
            var needsStep: Bool = false
            next = try? thread.withLock { session, deferred in
                running[ObjectIdentifier(current.job)] = nil
                if thrown == nil { records.finish(current.job) } else { records.fail(current.job) }
                if records.failed === current.job { failure = thrown }
                let successor: Started? = startNext(session)
                needsStep = session.partitions.takeNeedForStep()
                progress.take().map(deferred.signal)?()
                hasDrained = failure != nil && !records.isRunning
                if hasDrained { deferred.signal(stop)() }
                return successor
            }
            if needsStep { thread.wake() }
        }
    }
}
