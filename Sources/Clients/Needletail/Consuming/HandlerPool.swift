import ClientSessions

/// Runs the handlers of `Consumer.run(concurrency:_:)`. Its state is guarded by the lock of the consumer's thread.
final class HandlerPool: @unchecked Sendable {
    typealias Handler = @Sendable (ConsumerRecord) async throws -> Void
    typealias Group = ThrowingDiscardingTaskGroup<any Error>

    private struct Started: @unchecked Sendable {
        let job: ConcurrentRecords<ConsumerRecord>.Job
        let record: ConsumerRecord
    }

    private let thread: SessionThread<ConsumerSession>
    private let handler: Handler
    private let records: ConcurrentRecords<ConsumerRecord>
    private let stop: Promise<Void> = Promise()
    private var failure: (any Error)?
    /// Completes when the next handler returns.
    private var progress: Promise<Void>?

    init(
        _ thread: SessionThread<ConsumerSession>, _ partitions: AssignedPartitions, concurrency: Int,
        _ handler: @escaping Handler
    ) {
        (self.thread, self.handler) = (thread, handler)
        records = ConcurrentRecords(partitions, concurrency: concurrency)
    }

    /// The first error cancels `read` and the other handlers. It is thrown when all of them have ended.
    func run(_ read: @escaping @Sendable (inout Group) async throws -> Void) async throws {
        let result: Result<Void, any Error> = await Needletail.run(until: stop) {
            try await withThrowingDiscardingTaskGroup { try await read(&$0) }
        }
        if let failure = thread.read({ _ in failure }) { throw failure }
        try result.get()
    }

    /// Call under the lock, in the read that has returned the record.
    func add(_ record: ConsumerRecord) {
        guard let checkpoint = record.checkpoint else { return }
        records.add(record, key: record.key, in: record.partition.place, checkpoint: checkpoint)
    }

    func startHandlers(in group: inout Group) {
        while let first = thread.read(startNext) { group.addTask { await self.work(from: first) } }
    }

    /// - Returns: how many records to read.
    func waitForRoom() async throws -> Int {
        try await wait { $0.isClosing ? 1 : records.room > 0 ? records.room : nil }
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
        guard !session.isClosing, failure == nil, let job = records.start() else { return nil }
        return job.record.map { Started(job: job, record: $0) }
    }

    /// A finished record makes at most one other ready, so each task needs only one successor.
    private func work(from first: Started) async {
        var next: Started? = first
        do {
            while let current = next {
                try await handler(current.record)
                // A cancelled handler may have returned early.
                try Task.checkCancellation()
                var needsStep: Bool = false
                next = try thread.withLock { session, deferred in
                    records.finish(current.job)
                    needsStep = session.partitions.takeNeedForStep()
                    progress.take().map(deferred.signal)?()
                    return startNext(session)
                }
                if needsStep { thread.wake() }
            }
        } catch {
            // After a cancellation, the error that caused it is the one to throw.
            if !Task.isCancelled { thread.read { _ in failure = failure ?? error } }
            stop.succeed(())
        }
    }
}
