import Admin
import Client
import ClientRuntime
import Logging
import Vocabulary

/// Feeds a `ProducerClient` from a `SendQueue`, and runs the transactions.
final class ProducerThread {
    private typealias Parked = (item: SendQueue.Item, id: Int, since: Instant, viewAge: Int)

    private static let refreshesMax: Int = 5
    private static let parkedPollMs: Int64 = 100

    private let access: ClusterAccess
    private let queue: SendQueue
    private var settings: Client.Producer.Settings
    private var driver: SocketDriver<ProducerClient>
    private lazy var outage: OutageLog = OutageLog(access.logger, "Cannot send records; retrying.")
    private var deliveries: Deliveries
    private var coordination: TransactionCoordination?
    private var openTransaction: Int?
    private var backlog: ArraySlice<SendQueue.Entry> = []
    /// By topic, the records that wait for metadata. They do not hold up other topics.
    private var parked: [String: ArraySlice<Parked>] = [:]
    private var parkedBytes: Int = 0
    /// While set, records fail at once.
    private var stopReason: NeedletailError?

    init(
        _ access: ClusterAccess, _ settings: Client.Producer.Settings,
        transactions: (id: String, timeoutMs: Int32)?, _ queue: SendQueue
    ) {
        (self.access, self.settings, self.queue, deliveries) = (
            access, settings, queue, Deliveries(access.logger)
        )
        driver = SocketDriver(
            ProducerClient(cluster: access.settings, producer: settings), tls: access.tls,
            wakeup: queue.wakeup)
        guard let (id, timeoutMs) = transactions else { return }
        let connection = ThreadConnection(access, wakeup: nil)
        coordination = TransactionCoordination(id: id, timeoutMs: timeoutMs, connection)
        // This aborts a predecessor's transaction, which consumers may be waiting for. The first transaction reports a failure.
        connection.checkCancellation = { if queue.isClosed { throw NeedletailError.closed } }
        try? begin()
        connection.checkCancellation = { if now() >= queue.giveUpAt { throw NeedletailError.closed } }
    }

    func run() {
        while true {
            if now() >= queue.giveUpAt { stop(.closed) }
            let entries = backlog.isEmpty ? queue.take() : []
            if backlog.isEmpty { backlog = (entries ?? [])[...] }
            let hadEntries = !backlog.isEmpty
            let hasReports = advance()
            if entries == nil, deliveries.openCount == 0 { break }
            let waitMs: Int64? =
                hasReports && !backlog.isEmpty
                ? 0
                : hadEntries && backlog.isEmpty ? SendQueue.pollMs : parked.isEmpty ? nil : Self.parkedPollMs
            driver.turn(
                until: min(queue.giveUpAt, waitMs.map(now().adding(milliseconds:)) ?? .distantFuture),
                clearing: queue.wakeup)
        }
        // Otherwise readers would wait for the transaction's timeout.
        if openTransaction != nil { try? coordination?.abort() }
    }

    /// - Returns: whether batches have left the buffer.
    private func advance() -> Bool {
        let refusal = parked.isEmpty ? nil : driver.takeRefusal(driver.machines[0].cluster)
        while true {
            driver.perform(0) { client, now in
                for topic in parked.keys { unpark(topic, into: &client, refusal: refusal, at: now) }
                while case .record(let item) = backlog.first, add(item, to: &client, at: now) {
                    backlog.removeFirst()
                }
                return []
            }
            guard case .command(let command) = backlog.first else { break }
            backlog.removeFirst()
            perform(command)
        }
        do { try coordination?.add(driver.machines[0].producer.activePartitions) } catch {
            stop(NeedletailError(error))
            return true
        }
        var reports: [Client.Producer.Report] = []
        driver.perform(0) { client, now in
            defer { reports = client.takeReports() }
            return deliveries.isFlushing ? client.flush(at: now) : client.step(.woke, at: now)
        }
        if deliveries.openCount > 0 { outage.update(driver.machines[0].cluster.unreachable) }
        for report in reports { deliveries.finish(report) }
        return !reports.isEmpty
    }

    /// - Returns: false if the buffer is full.
    private func add(_ item: SendQueue.Item, to client: inout ProducerClient, at now: Instant) -> Bool {
        let id = deliveries.nextID
        if let stopReason {
            deliveries.open(item.receipt)
            deliveries.fail([id], stopReason)
            return true
        }
        let isParked = !parked.isEmpty && parked[item.topic] != nil
        switch isParked ? .unknownPlace : client.append(item.record, to: item.topic, id: id, at: now) {
        case .accepted: break
        case .full: return false
        case .unknownPlace:
            guard parkedBytes < settings.bufferBytesMax else { return false }
            parked[item.topic, default: []].append((item, id, now, client.cluster.viewAge))
            parkedBytes += item.byteCount
        }
        deliveries.open(item.receipt)
        return true
    }

    private func unpark(
        _ topic: String, into client: inout ProducerClient, refusal: NeedletailError?, at now: Instant
    ) {
        while let (item, id, since, viewAge) = parked[topic]?.first {
            switch client.append(item.record, to: topic, id: id, at: now) {
            case .accepted: break
            case .full: return
            case .unknownPlace:
                guard
                    let error = refusal
                        ?? problem(
                            of: item, in: client.cluster, afterMs: now.milliseconds(since: since),
                            refreshes: client.cluster.viewAge - viewAge)
                else { return client.refreshMetadata() }
                deliveries.fail([id], NeedletailError(error, about: "topic \(topic)"))
            }
            parked[topic]?.removeFirst()
            parkedBytes -= item.byteCount
        }
        parked[topic] = nil
    }

    /// Nil while the metadata may still arrive.
    private func problem(
        of item: SendQueue.Item, in cluster: Cluster, afterMs waitedMs: Int64, refreshes: Int
    )
        -> NeedletailError?
    {
        guard let code = cluster.view.topics[item.topic]?.error else {
            return waitedMs < settings.deliveryTimeoutMs
                ? nil
                : NeedletailError(
                    .unavailable, cluster.unreachable ?? "no broker responds; check servers, tls and sasl")
        }
        // A wrong partition holds up its topic's other records.
        if code == .none ? refreshes < Self.refreshesMax : code.isRetriable,
            waitedMs < min(settings.deliveryTimeoutMs, access.settings.requestTimeoutMs)
        {
            return nil
        }
        return NeedletailError(
            ClientError.broker(
                code == .none ? .unknownTopicOrPartition : code,
                item.record.partition.map { "partition \($0)" }))
    }

    private func perform(_ command: SendQueue.Command) {
        switch command {
        case .flush(let promise): deliveries.flush(promise)
        case .begin(let number, let promise):
            promise.complete {
                if openTransaction != nil { try abort() }
                try begin()
                (openTransaction, stopReason) = (number, nil)
                deliveries.forgetFailures()
            }
        case .commit(let positions, let promise):
            promise.complete {
                if let failure = deliveries.firstFailure { throw failure }
                try require(
                    deliveries.openCount == 0, "records were sent after the transaction's body had returned")
                if let positions { try coordination?.add(positions) }
                try coordination?.commit()
                openTransaction = nil
            }
        case .abort(let number, let promise):
            promise.complete { if openTransaction == number { try abort() } }
        }
    }

    private func begin() throws {
        guard try coordination?.begin() == true else { return }
        settings.transaction = coordination?.identity
        stop(.closed)
    }

    private func abort() throws {
        openTransaction = nil
        stop(NeedletailError(.conflict, "the transaction was aborted"))
        deliveries.forgetFailures()
        try coordination?.abort()
    }

    /// Drops all unfinished records, and the connections that carry them.
    private func stop(_ reason: NeedletailError) {
        deliveries.failAll(reason)
        (parked, parkedBytes, stopReason) = ([:], 0, reason)
        driver = SocketDriver(
            ProducerClient(cluster: access.settings, producer: settings), tls: access.tls,
            wakeup: queue.wakeup)
    }
}
