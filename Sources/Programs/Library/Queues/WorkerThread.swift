import Client
import ClientRuntime
import Logging
import Vocabulary

/// Fetches a worker's tasks with a `ShareClient`, renews their locks, and acknowledges them.
final class WorkerThread {
    struct Job: Sendable {
        let serial: Int
        let delivery: Queue.Delivery
        let lockLoss: Promise<Void> = Promise()
    }

    enum Message: Sendable {
        case finished(Int, ShareAcknowledgement.Kind?)
        case stopFetching
    }

    private struct Lock {
        let job: Job
        let partition: SharePartitionID
        let durationMs: Int64
        var renewedAt: Instant = now()
        /// When the renewal in progress began.
        var renewingSince: Instant?

        var offset: Int64 { job.delivery.record.offset }

        func acknowledgement(_ kind: ShareAcknowledgement.Kind) -> ShareAcknowledgement {
            ShareAcknowledgement(kind, offset...offset, in: partition)
        }
    }

    private static let tickMs: Int64 = 100
    private static let closeMs: Int64 = 5000

    private let topic: String
    private let concurrency: Int
    private let inbox: Inbox<Message>
    private let jobs: AsyncStream<Job>.Continuation
    private let driver: SocketDriver<ShareClient>
    private var logger: Logger
    private var outage: OutageLog
    private var locks: [Int: Lock] = [:]
    /// A slow leader and its substitute can together deliver more than was asked for.
    private var waiting: [Int] = []
    private var lastSerial: Int = 0
    private var runningCount: Int = 0
    private var outgoing: [ShareAcknowledgement] = []
    private var isStopping: Bool = false
    private var failure: NeedletailError?

    init(
        _ access: ClusterAccess, _ settings: ShareClient.Settings, concurrency: Int, _ inbox: Inbox<Message>,
        _ jobs: AsyncStream<Job>.Continuation
    ) {
        (topic, self.concurrency, self.inbox, self.jobs, logger) = (
            settings.topics[0], concurrency, inbox, jobs, access.logger
        )
        logger[metadataKey: "topic"] = "\(topic)"
        outage = OutageLog(logger, "The queue is unavailable; retrying.")
        driver = SocketDriver(
            ShareClient(cluster: access.settings, share: settings), tls: access.tls, wakeup: inbox.wakeup)
    }

    private var client: ShareClient { driver.machines[0] }

    func run() throws {
        var deadline = Instant.distantFuture
        while now() < deadline, !client.isClosed {
            let isClosed = inbox.isClosed
            if isClosed { deadline = min(deadline, now().adding(milliseconds: Self.closeMs)) }
            advance(isClosed: isClosed)
            if isClosed, client.isIdle { driver.with(0) { client, _ in client.close() } }
            driver.turn(until: now().adding(milliseconds: Self.tickMs), clearing: inbox.wakeup)
        }
        if !client.isIdle {
            logger.warning("The last acknowledgements were not confirmed; their tasks may run again.")
        }
        if let failure { throw failure }
    }

    private func advance(isClosed: Bool) {
        // This does not send, so that the acknowledgements below can join the next fetch.
        driver.perform(0) { client, _ in
            for result in client.takeResults() { record(result) }
            for delivery in client.takeDeliveries() { admit(delivery) }
            return []
        }
        for message in inbox.take() {
            switch message {
            case .stopFetching: isStopping = true
            case .finished(let serial, let kind):
                runningCount -= 1
                settle(serial, as: kind)
            }
        }
        failure =
            failure ?? driver.takeRefusal(client.cluster)
            ?? client.failure.map { NeedletailError($0, about: "queue \(topic)") }
        if failure != nil { jobs.finish() }
        if isStopping { for serial in isClosed ? Array(locks.keys) : waiting { settle(serial, as: nil) } }
        while failure == nil, runningCount < concurrency, !waiting.isEmpty {
            guard let lock = locks[waiting.removeFirst()] else { continue }
            runningCount += 1
            jobs.yield(lock.job)
        }
        renewLocks()
        let isMissing = client.cluster.view.topics[topic]?.error == .unknownTopicOrPartition
        outage.update(
            isMissing ? "the topic does not exist" : client.cluster.unreachable ?? client.problem?.description
        )
        driver.with(0) { client, now in
            for each in exchange(&outgoing, with: []) {
                client.acknowledge(each, at: now, expires: each.kind == .renew)
            }
            client.demand = isStopping || failure != nil ? 0 : concurrency - runningCount
            client.expectsAcknowledgements = runningCount > 0
        }
    }

    /// - Parameter kind: nil returns the task without using up an attempt.
    private func settle(_ serial: Int, as kind: ShareAcknowledgement.Kind?) {
        guard let lock = locks.removeValue(forKey: serial) else { return }
        outgoing += (kind.map { [$0] } ?? [.refund, .release]).map(lock.acknowledgement)
    }

    private func admit(_ delivery: ShareDelivery) {
        var unused = Set(delivery.acquired.flatMap(\.offsets))
        for (serial, lock) in locks where lock.partition == delivery.partition && unused.contains(lock.offset)
        { lose(serial) }
        var kinds: [ShareAcknowledgement.Kind] = [.gap]
        do {
            try delivery.forEachRecord { record, payload, count in
                let task = Queue.Delivery(
                    record: ConsumerRecord(record, in: payload, of: Partition(delivery.chunk.place)),
                    attempt: Int(count))
                lastSerial += 1
                locks[lastSerial] = Lock(
                    job: Job(serial: lastSerial, delivery: task), partition: delivery.partition,
                    durationMs: delivery.lockMs)
                waiting.append(lastSerial)
                unused.remove(record.offset.value)
            }
        } catch {
            (failure, kinds) = (
                NeedletailError(error, about: "cannot read tasks of \(delivery.chunk.place)"),
                [.refund, .release]
            )
        }
        outgoing += unused.flatMap { offset in
            kinds.map { ShareAcknowledgement($0, offset...offset, in: delivery.partition) }
        }
    }

    private func renewLocks() {
        let now = now()
        for (serial, lock) in locks {
            let ageMs = now.milliseconds(since: lock.renewedAt)
            if ageMs >= lock.durationMs {
                lose(serial)
            } else if ageMs >= lock.durationMs / 3,
                lock.renewingSince.map({ now.milliseconds(since: $0) >= lock.durationMs / 3 }) ?? true
            {
                locks[serial]?.renewingSince = now
                outgoing.append(lock.acknowledgement(.renew))
            }
        }
    }

    private func record(_ result: ShareClient.Result) {
        let sent = result.acknowledgement
        if sent.kind == .renew,
            let (serial, lock) = locks.first(where: { $1.acknowledgement(.renew) == sent })
        {
            if result.error == nil {
                (locks[serial]!.renewedAt, locks[serial]!.renewingSince) = (
                    lock.renewingSince ?? lock.renewedAt, nil
                )
            }
            // A group that forbids renewals gives the same code.
            if case .broker(.invalidRecordState, let message) = result.error,
                message?.contains("share.renew.acknowledge.enable") != true
            {
                lose(serial)
            }
        } else if let error = result.error, [.accept, .reject].contains(sent.kind) {
            logger.warning(
                "A task's result was not confirmed; it may run again.",
                metadata: [
                    "partition": "\(sent.partition.index)", "offset": "\(sent.offsets.lowerBound)",
                    "reason": "\(error)",
                ])
        }
    }

    private func lose(_ serial: Int) {
        guard let lock = locks.removeValue(forKey: serial) else { return }
        logger.warning(
            "A task's lock was lost; cancelling its handler.",
            metadata: ["partition": "\(lock.partition.index)", "offset": "\(lock.offset)"])
        lock.job.lockLoss.succeed(())
    }
}
