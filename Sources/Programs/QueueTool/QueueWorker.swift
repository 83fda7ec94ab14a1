import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Vocabulary

/// The event loop of `queue work`.
final class QueueWorker {
    /// How long an outage goes unreported, and how long the worker tries to leave the group.
    private static let graceMs: Int64 = 3000

    private let options: QueueWork
    private let group: String
    private let driver: SocketDriver<ShareClient>
    private let pool: TaskPool
    private let idleCheck: IdleCheck
    private var receivedCount: Int = 0
    private var confirmed: [ShareAcknowledgement.Kind: Int] = [:]
    private var unconfirmed: Set<QueueTask.ID> = []
    private var busyAt: Instant = now()
    private var outage: (since: Instant, isReported: Bool)?
    private var renewalError: ClientError?
    private var failure: String?
    private var isStopping: Bool = false
    private var abandonAt: Instant = .distantFuture

    init(_ options: QueueWork, group: String, pool: TaskPool, driver: SocketDriver<ShareClient>) {
        (self.options, self.group, self.pool, self.driver) = (options, group, pool, driver)
        idleCheck = IdleCheck(options, group: group)
    }

    private var client: ShareClient { driver.machines[0] }

    private var isTopicMissing: Bool {
        client.cluster.view.topics[options.topic]?.error == .unknownTopicOrPartition
    }
    /// Parked tasks do not count, or `--count` would leave no room to probe the command.
    private var remainingCount: Int { options.count.map { $0 - receivedCount + pool.parkedCount } ?? .max }
    private var isQueueEmpty: Bool { isTopicMissing || client.isDrained && client.problem == nil }

    func run() throws {
        while true {
            advance()
            if pool.count == 0, (isStopping && client.isIdle) || now() >= abandonAt { break }
            driver.turn(until: min(pool.nextDue, now().adding(milliseconds: 100)))
        }
        let isSettled = client.isIdle
        driver.with(0) { client, _ in client.close() }
        let limit = min(abandonAt, now().adding(milliseconds: Self.graceMs))
        while !client.isClosed, now() < limit { driver.turn(until: limit) }
        if !options.quiet {
            let counts = [ShareAcknowledgement.Kind.accept, .release, .reject].map { confirmed[$0] ?? 0 }
            complain("\(count(counts[0], "task")) accepted, \(counts[1]) released, \(counts[2]) rejected")
        }
        if let failure { throw Failure.failed(failure) }
        if driver.interruptCount > 1 { throw ExitCode(130) }
        if !unconfirmed.isEmpty || !isSettled {
            throw Failure.failed("some acknowledgements were not confirmed, so their tasks may run again")
        }
    }

    private func advance() {
        // Taking does not send, so that the acknowledgements below can join the next fetch.
        var (results, deliveries): ([ShareClient.Result], [ShareDelivery]) = ([], [])
        driver.perform(0) { client, _ in
            (results, deliveries) = (client.takeResults(), client.takeDeliveries())
            return []
        }
        for result in results { record(result) }
        var acknowledgements = deliveries.flatMap(admit)
        failure = failure ?? driver.refusal(client.cluster) ?? client.failure.map(explain)
        if failure == nil, client.hasOtherTopic {
            failure =
                "topic \(options.topic) was re-created, and its first tasks would be skipped; \(QueueWork.startRemedy(group))"
        }
        // SIGKILL may follow, and the broker cannot tell that from a crash that a task has caused.
        if driver.isInterrupted { pool.refundAll() }
        if driver.interruptCount > 1 {
            pool.killAll()
            abandonAt = min(abandonAt, now().adding(milliseconds: Self.graceMs))
        }
        // A task that arrives after the first signal still runs, because Kafka counts every release.
        acknowledgements += pool.advance(
            startsCommands: driver.interruptCount <= 1, expectsTasks: !isStopping && !isQueueEmpty)
        failure = failure ?? pool.failure
        if pool.count > 0 || !isQueueEmpty { busyAt = now() }
        updateStopping()
        reportOutage()
        driver.with(0) { client, now in
            // A result waits out an outage, or its task would lose an attempt and run again.
            for each in acknowledgements { client.acknowledge(each, at: now, expires: each.kind == .renew) }
            if isStopping { client.limitRetries(at: now) }
            client.demand = isStopping ? 0 : max(0, min(remainingCount, pool.freeCount))
            client.expectsAcknowledgements = pool.count > 0
        }
    }

    private func explain(_ error: ClientError) -> String {
        switch error {
        case .broker(.topicAuthorizationFailed, _):
            "topic \(options.topic): \(error.explained(needs: "read on the topic"))"
        case .broker(.groupAuthorizationFailed, _):
            "group \(group): \(error.explained(needs: "read on the group"))"
        default: queueProblem(group, error)
        }
    }

    private func updateStopping() {
        if isStopping { return }
        let isIdle = options.idleExit.map {
            isQueueEmpty && now() >= busyAt.adding(milliseconds: $0.milliseconds)
        }
        let isDone =
            remainingCount <= 0 && pool.count == 0
            || isIdle == true && pool.count == 0 && (isTopicMissing || idleCheck.confirmsEmptyQueue())
        isStopping = isDone || failure != nil || driver.isInterrupted || idleCheck.wasInterrupted
        if driver.isInterrupted, pool.count > 0, !options.quiet {
            complain("waiting for \(count(pool.count, "running task")); interrupt again to kill and release")
        }
    }

    /// - Returns: the acknowledgements of the offsets that have no task to run.
    private func admit(_ delivery: ShareDelivery) -> [ShareAcknowledgement] {
        busyAt = now()
        idleCheck.taskArrived()
        let tasks: [QueueTask]
        do { tasks = try QueueTask.all(in: delivery, format: options.format) } catch {
            // A broker validates what it stores, so the tasks are not at fault.
            failure = "\(delivery.chunk.place): released records that cannot be read: \(error)"
            return delivery.acquired.flatMap(\.offsets).flatMap { offset in
                let id = QueueTask.ID(partition: delivery.partition, offset: offset)
                return [id.acknowledgement(.refund), id.acknowledgement(.release)]
            }
        }
        for task in tasks where pool.add(task, lockMs: delivery.lockMs) { receivedCount += 1 }
        var gaps: [ClosedRange<Int64>] = []
        var offsets = tasks.map(\.id.offset)[...]
        for range in delivery.acquired.map(\.offsets) {
            var next = range.lowerBound
            while let offset = offsets.first, offset <= range.upperBound {
                if next < offset { gaps.append(next...offset - 1) }
                next = offsets.removeFirst() + 1
            }
            if next <= range.upperBound { gaps.append(next...range.upperBound) }
        }
        return gaps.map { ShareAcknowledgement(.gap, $0, in: delivery.partition) }
    }

    private func record(_ result: ShareClient.Result) {
        let (acknowledgement, id) = (result.acknowledgement, QueueTask.ID(result.acknowledgement))
        let wasLockLost =
            acknowledgement.kind == .accept && pool.acceptEnded(id, isConfirmed: result.error == nil)
        if acknowledgement.kind == .charge { pool.chargeEnded(id) }
        guard let error = result.error else {
            if acknowledgement.kind == .accept { unconfirmed.remove(id) }
            return confirmed[acknowledgement.kind, default: 0] += 1
        }
        switch (acknowledgement.kind, error) {
        case (.gap, _), (.refund, _), (.charge, _): break
        case (.accept, _) where wasLockLost: break
        case (.renew, .broker(.invalidRecordState, let message)):
            pool.loseLock(of: id, mayBeHeld: message?.contains("share.renew.acknowledge.enable") == true)
        case (.renew, _):
            if error != renewalError { complain("warning: cannot renew a task's lock: \(error)") }
            renewalError = error
        default:
            unconfirmed.insert(id)
            let topic = client.cluster.view.name(of: acknowledgement.partition.topic) ?? options.topic
            let task = "\(topic)-\(acknowledgement.partition.index)@\(acknowledgement.offsets.lowerBound)"
            complain(
                "warning: \(task): the \(acknowledgement.kind) was not confirmed (\(error)); it may run again"
            )
        }
    }

    private func reportOutage() {
        let problem =
            isTopicMissing
            ? "topic \(options.topic) does not exist any more; waiting for it"
            : client.problem.map { "group \(group) is unavailable (\($0)); retrying" }
        guard let problem, failure == nil else {
            if outage?.isReported == true, failure == nil { complain("the queue is available again") }
            return outage = nil
        }
        let (since, wasReported) = outage ?? (now(), false)
        let isLong = now() >= since.adding(milliseconds: Self.graceMs)
        if isLong, !wasReported { complain("warning: \(problem)") }
        outage = (since, isLong)
    }
}
