package import Client
import Records
package import Vocabulary

package struct TaskID: Hashable, Comparable, Sendable {
    package let partition: SharePartitionID
    package let offset: Int64

    package static func < (a: Self, b: Self) -> Bool { (a.partition, a.offset) < (b.partition, b.offset) }
}

/// One delivery of a task.
package struct TaskLock: Hashable, Sendable {
    package let id: TaskID
    package let place: TopicPartition
    package let deliveryCount: Int16
    fileprivate let serial: Int
}

/// A queue's worker. It fetches tasks, renews their locks, and sends their acknowledgements through any outage.
///
/// A lock that cannot be renewed ends here before it ends on the broker.
package final class WorkerSession<Task>: ClientSession {
    package enum Event {
        /// With `mayBeHeld`, the group forbids renewals. The lock then ends at its first deadline.
        case lockLost(TaskLock, mayBeHeld: Bool)
        /// Without an error, the acknowledgement is durable.
        case acknowledged(TaskID, ShareAcknowledgement.Kind, ClientError?)
    }

    private struct Lease {
        let lock: TaskLock
        let durationMs: Int64
        var renewedAt: Instant
        var renewal: Instant
        var renewingSince: Instant?

        var end: Instant { renewedAt.adding(milliseconds: durationMs - min(longPollMs, durationMs / 10)) }
    }

    /// A lock begins up to this long after its fetch was sent.
    private static var longPollMs: Int64 { 500 }
    private static var tickMs: Int64 { 100 }

    package let reports: SessionReports = SessionReports()
    package private(set) var client: ShareClient
    /// How many more tasks the owner can start. `takeTask` reduces it.
    package var capacity: Int = 0
    /// A redelivery sets `capacity` to 0, so that the owner sees it before more tasks are fetched.
    package var pausesAfterRedelivery: Bool = false
    /// An error that retries do not cure.
    package private(set) var failure: SessionError?
    private let topic: String
    private let decode: (FetchedChunk.Record, RawSpan, TaskLock) -> Task
    private var leases: [TaskID: Lease] = [:]
    /// A slow leader and its substitute can together deliver more than was asked for.
    private var waiting: [(lock: TaskLock, task: Task)] = []
    private var events: [Event] = []
    private var lastSerial: Int = 0
    private var nextLeaseCheck: Instant = .distantFuture
    private var isStopping: Bool = false
    private var closesBy: Instant?
    private var isAbandoned: Bool = false
    private var handshakeFailure: String?
    private var outage: OutageWatch = OutageWatch(.queue)

    package init(
        cluster: Cluster.Settings, _ settings: ShareClient.Settings,
        decode: @escaping (FetchedChunk.Record, RawSpan, TaskLock) -> Task
    ) {
        (client, topic, self.decode) = (
            ShareClient(cluster: cluster, share: settings), settings.topics[0], decode
        )
    }

    package var isClosed: Bool { client.isClosed || isAbandoned }
    package var isTopicMissing: Bool { client.cluster.view.topics[topic]?.error == .unknownTopicOrPartition }
    /// No acknowledgement is unfinished, and no task is on its way to the owner.
    package var isIdle: Bool { client.isIdle && waiting.isEmpty && events.isEmpty }

    // MARK: - For the owner

    /// Handle these before taking tasks, which may be new deliveries of those whose locks were lost.
    package func takeEvents() -> [Event] { exchange(&events, with: []) }

    package func takeTask() -> (lock: TaskLock, task: Task)? {
        if waiting.isEmpty { return nil }
        capacity -= 1
        return waiting.removeFirst()
    }

    /// Does nothing if the lock was lost.
    /// - Parameter kind: nil returns the task without using up an attempt.
    package func finish(_ lock: TaskLock, as kind: ShareAcknowledgement.Kind?, at now: Instant) {
        guard leases[lock.id]?.lock == lock else { return }
        for kind in kind.map({ [$0] }) ?? [.refund, .release] { acknowledge(lock.id, as: kind, at: now) }
    }

    /// Also without a lock. It waits out an outage, or the task would lose an attempt and run again.
    package func acknowledge(_ id: TaskID, as kind: ShareAcknowledgement.Kind, at now: Instant) {
        if [.accept, .release, .reject].contains(kind) { leases[id] = nil }
        client.acknowledge(
            ShareAcknowledgement(kind, id.offset...id.offset, in: id.partition), at: now,
            expires: kind == .renew)
    }

    /// See `ShareClient.startRound`.
    package func startRound() { client.startRound() }

    /// Fetches no more tasks, and retries acknowledgements only for the request timeout.
    package func stop() { isStopping = true }

    /// Returns the unfinished tasks, and leaves the group.
    package func close(by deadline: Instant) {
        (isStopping, closesBy) = (true, min(closesBy ?? deadline, deadline))
    }

    // MARK: - Events

    package func didFailHandshake(_ reason: String) { handshakeFailure = reason }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        if nextLeaseCheck <= now { checkLeases(at: now) }
        if let closesBy {
            (waiting, isAbandoned) = ([], now >= closesBy)
            for (_, lease) in leases.sorted(by: { $0.key < $1.key }) { finish(lease.lock, as: nil, at: now) }
            if client.isIdle { client.close() }
        }
        if isStopping { client.limitRetries(at: now) }
        client.demand = isStopping || failure != nil ? 0 : max(0, capacity - waiting.count)
        client.expectsAcknowledgements = !leases.isEmpty
        let effects = client.step(event, at: now)
        collect(at: now)
        failure =
            failure ?? client.cluster.refusal(handshake: handshakeFailure.take()).map(SessionError.cluster)
            ?? client.failure.map { .topic(topic, $0) }
        let problem =
            isTopicMissing
            ? "the topic does not exist"
            : client.cluster.unreachableBrokers(at: now).values.min() ?? client.problem?.description
                ?? client.cluster.outage
        if failure == nil { reports.warn(outage.update(problem, at: now)) }
        return effects + [.wake(at: min(nextLeaseCheck, now.adding(milliseconds: Self.tickMs)))]
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        client.accept(frame, on: link, at: now)
        collect(at: now)
        return step(.woke, at: now)
    }

    private func collect(at now: Instant) {
        for (sent, error) in client.takeResults() {
            let id = TaskID(partition: sent.partition, offset: sent.offsets.lowerBound)
            events.append(.acknowledged(id, sent.kind, error))
            switch sent.kind {
            case .renew: didRenew(id, error: error)
            case .accept where error == nil: reports.count(.tasksAccepted)
            case .release where error == nil: reports.count(.tasksReleased)
            case .reject where error == nil: reports.count(.tasksRejected)
            default: break
            }
        }
        for delivery in client.takeDeliveries() { admit(delivery, at: now) }
    }

    private func admit(_ delivery: ShareDelivery, at now: Instant) {
        if pausesAfterRedelivery, delivery.acquired.contains(where: { $0.deliveryCount > 1 }) { capacity = 0 }
        let lockedAt = min(now, delivery.requestedAt.adding(milliseconds: Self.longPollMs))
        var (offsets, isReadable): (ArraySlice<Int64>, Bool) = ([], true)
        do {
            try delivery.forEachRecord { record, payload, count in
                let id = TaskID(partition: delivery.partition, offset: record.offset.value)
                lose(id)
                lastSerial += 1
                let lease = Lease(
                    lock: TaskLock(
                        id: id, place: delivery.chunk.place, deliveryCount: count, serial: lastSerial),
                    durationMs: delivery.lockMs, renewedAt: lockedAt,
                    renewal: lockedAt.adding(milliseconds: delivery.lockMs / 3))
                (leases[id], nextLeaseCheck) = (lease, min(nextLeaseCheck, lease.renewal))
                waiting.append((lease.lock, decode(record, payload, lease.lock)))
                offsets.append(id.offset)
            }
        } catch {
            (failure, isReadable) = (
                .unreadable(delivery.chunk.place, from: delivery.chunk.from.value, error), false
            )
        }
        for range in delivery.acquired.map(\.offsets) {
            var next = range.lowerBound
            while next <= range.upperBound {
                let end =
                    offsets.first ?? .max <= range.upperBound ? offsets.removeFirst() : range.upperBound + 1
                if next < end, isReadable {
                    client.acknowledge(
                        ShareAcknowledgement(.gap, next...end - 1, in: delivery.partition), at: now,
                        expires: false)
                }
                // A broker validates what it stores, so these tasks are not at fault.
                for offset in isReadable ? 0..<0 : next..<max(next, end) {
                    for kind in [ShareAcknowledgement.Kind.refund, .release] {
                        acknowledge(TaskID(partition: delivery.partition, offset: offset), as: kind, at: now)
                    }
                }
                next = end + 1
            }
        }
    }

    private func checkLeases(at now: Instant) {
        for (id, lease) in leases.filter({ min($1.end, $1.renewal) <= now }).sorted(by: { $0.key < $1.key }) {
            if lease.end <= now {
                lose(id)
            } else {
                (leases[id]!.renewingSince, leases[id]!.renewal) = (now, .distantFuture)
                acknowledge(id, as: .renew, at: now)
            }
        }
        nextLeaseCheck = leases.values.lazy.map { min($0.end, $0.renewal) }.min() ?? .distantFuture
    }

    private func didRenew(_ id: TaskID, error: ClientError?) {
        guard var lease = leases[id], let since = lease.renewingSince.take() else { return }
        lease.renewal = since.adding(milliseconds: lease.durationMs / 3)
        switch error {
        case nil: lease.renewedAt = since
        case .broker(.invalidRecordState, let message):
            guard
                message?.contains("share.renew.acknowledge.enable") == true
                    || message?.contains("Renewing acquisition locks") == true
            else { return lose(id) }
            lease.renewal = .distantFuture
            events.append(.lockLost(lease.lock, mayBeHeld: true))
        default: break
        }
        (leases[id], nextLeaseCheck) = (
            lease, min(nextLeaseCheck, lease.renewal)
        )
    }

    private func lose(_ id: TaskID) {
        guard let lease = leases.removeValue(forKey: id) else { return }
        waiting.removeAll { $0.lock == lease.lock }
        events.append(.lockLost(lease.lock, mayBeHeld: false))
        reports.count(.leasesLost)
    }
}
