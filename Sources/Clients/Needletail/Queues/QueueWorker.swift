import Client
import ClientSessions
import ClientSockets
import Logging
import Vocabulary

/// Runs a handler for each task of a `WorkerSession`.
final class QueueWorker: Sendable {
    typealias Handler = @Sendable (Queue.Delivery) async throws -> Void
    private typealias Job = (lock: TaskLock, record: ConsumerRecord, lockLoss: Promise<Void>)

    /// Guarded by the thread's lock.
    private final class Running: @unchecked Sendable {
        var lockLosses: [TaskLock: Promise<Void>] = [:]
        var isStopping: Bool = false
    }

    private static let closeMs: Int64 = 5000

    private let thread: SessionThread<WorkerSession<ConsumerRecord>>
    private let jobs: AsyncStream<Job>
    private let running: Running = Running()
    private let reporter: SessionReporter

    init(_ configuration: ClientConfiguration, _ settings: ShareClient.Settings, concurrency: Int) throws {
        let access = try ClusterAccess(configuration)
        let session = WorkerSession(cluster: access.settings, settings) {
            ConsumerRecord($0, in: $1, of: Partition($2.place))
        }
        let (jobs, starter) = AsyncStream<Job>.makeStream()
        (session.capacity, self.jobs, reporter) = (
            concurrency, jobs, SessionReporter(configuration, labels: ["topic": settings.topics[0]])
        )
        thread = try SessionThread("nt-worker", session, tls: access.tls, reporter: reporter) {
            $0.close(by: now().adding(milliseconds: Self.closeMs))
        } afterEvent: { [running, reporter] session, deferred in
            for event in session.takeEvents() { Self.handle(event, running, reporter, deferred) }
            if running.isStopping || session.failure != nil {
                while let (lock, _) = session.takeTask() { session.finish(lock, as: nil, at: now()) }
                deferred.add { starter.finish() }
            }
            while session.capacity > 0, let (lock, record) = session.takeTask() {
                let lockLoss = Promise<Void>()
                running.lockLosses[lock] = lockLoss
                deferred.add { starter.yield((lock, record, lockLoss)) }
            }
        }
    }

    func run(_ handler: @escaping Handler, until shutdown: Promise<Void>) async throws {
        shutdown.whenComplete { [weak self] in self?.stop() }
        await withDiscardingTaskGroup { handlers in
            for await job in jobs where !Task.isCancelled {
                handlers.addTask { await self.run(job, handler) }
            }
            stop()
        }
        await thread.closeAndWait()
        let (isIdle, failure) = thread.read { ($0.isIdle, $0.failure) }
        if !isIdle {
            reporter.warn("The last acknowledgements were not confirmed; their tasks may run again.")
        }
        if let failure { throw NeedletailError(failure) }
    }

    private func stop() {
        thread.update { session, _ in
            running.isStopping = true
            session.stop()
        }
    }

    private func run(_ job: Job, _ handler: @escaping Handler) async {
        let delivery = Queue.Delivery(record: job.record, attempt: Int(job.lock.deliveryCount))
        var kind: ShareAcknowledgement.Kind? = .accept
        if case .failure(let error) = await Needletail.run(
            until: job.lockLoss, { try await handler(delivery) })
        {
            // The worker's cancellation does not count as an attempt.
            kind = error is Queue.Rejection ? .reject : Task.isCancelled ? nil : .release
            // The error's text could quote the task.
            let fields: [String: any CustomStringConvertible] = [
                "partition": job.lock.place, "offset": job.record.offset, "attempt": delivery.attempt,
                "error": "\(type(of: error))",
            ]
            if kind == .release { reporter.warn("A task has failed.", fields) }
        }
        thread.update { session, _ in
            running.lockLosses[job.lock] = nil
            session.capacity += 1
            session.finish(job.lock, as: kind, at: now())
        }
    }

    private static func handle(
        _ event: WorkerSession<ConsumerRecord>.Event, _ running: Running, _ reporter: SessionReporter,
        _ deferred: DeferredActions
    ) {
        switch event {
        case .lockLost(let lock, mayBeHeld: false):
            guard let lockLoss = running.lockLosses[lock] else { return }
            deferred.add {
                lockLoss.succeed(())
                reporter.warn(
                    "A task's lock was lost; cancelling its handler.",
                    ["partition": lock.place.partition, "offset": lock.id.offset])
            }
        case .acknowledged(let id, .accept, let error?), .acknowledged(let id, .reject, let error?):
            deferred.add {
                reporter.warn(
                    "A task's result was not confirmed; it may run again.",
                    ["partition": id.partition.index, "offset": id.offset, "reason": error])
            }
        case .lockLost, .acknowledged: break
        }
    }
}
